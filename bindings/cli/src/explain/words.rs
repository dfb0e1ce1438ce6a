//! Writes the explanation in words.

use super::bound::PolicyParams;
use super::{Explanation, PolicyExplanation};
use crate::text::{bytes, counted, grouped, span};
use ratelimit_core::{Period, Window};
use std::fmt::{self, Display, Formatter};

impl PolicyParams {
    /// Returns the name of the algorithm.
    pub(super) const fn algorithm(self) -> &'static str {
        match self {
            PolicyParams::Fixed { .. } => "fixed window",
            PolicyParams::Bucket { .. } => "token bucket",
            PolicyParams::Sliding { .. } => "sliding window",
        }
    }
}

impl Display for Explanation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (index, policy) in self.policies.iter().enumerate() {
            if index > 0 {
                writeln!(f)?;
            }
            writeln!(f, "{}", policy.policy)?;
            policy.write(f, self)?;
        }
        if self.policies.len() > 1 {
            self.write_stack(f)?;
        }
        self.write_cost(f)
    }
}

impl Explanation {
    fn write_stack(&self, f: &mut Formatter<'_>) -> fmt::Result {
        writeln!(f, "\n{}", self.limit)?;
        writeln!(f, "  A request is allowed if every policy allows it. A denied request takes no permits.")?;
        line(
            f,
            "burst",
            &format!("{} at once, the least of all policies, also the largest cost", counted(self.burst, "permit")),
        )?;
        if let Some(slowest) = self.slowest.and_then(|slowest| self.policies.get(slowest)) {
            let rate = format!("{} every {}", counted(slowest.sustained, "permit"), slowest.cycle());
            line(f, "sustained", &format!("{rate}, by \"{}\"", slowest.policy))?;
        }
        for policy in &self.policies {
            if let Some(ms) = policy.used_up_after_ms {
                let text = format!(
                    "\"{}\" is used up after about {} at the highest rate that the others allow",
                    policy.policy,
                    span(ms)
                );
                line(f, "at full rate", &text)?;
            }
        }
        Ok(())
    }

    fn write_cost(&self, f: &mut Formatter<'_>) -> fmt::Result {
        writeln!(f, "\nmemory")?;
        line(f, "one key", &format!("at most about {}", bytes(self.bytes_per_identity_at_worst)))?;
        let keys = counted(self.max_identities, "key");
        line(f, "all keys", &format!("at most about {} with {keys}", bytes(self.bytes_at_worst)))?;
        let every = span(self.sweep_interval_ms);
        line(f, "unused keys", &format!("are removed every {every}"))
    }
}

impl PolicyExplanation {
    fn write(&self, f: &mut Formatter<'_>, whole: &Explanation) -> fmt::Result {
        let length = self.period.map_or_else(|| unit(self.span_ms), str::to_owned);
        writeln!(f, "  {}", self.in_words(&length))?;
        if self.burst == 0 {
            return writeln!(f, "  It denies every request.");
        }
        line(f, "burst", &format!("{} at once, also the largest cost", counted(self.burst, "permit")))?;
        line(
            f,
            "sustained",
            &format!("{} every {}{}", counted(self.sustained, "permit"), self.cycle(), self.per_second()),
        )?;
        // The warning about debt would only send the reader here.
        if let Some(debt) = &self.debt {
            line(f, "room for debt", &format!("{}; a charge beyond that is forgotten", counted(debt.room, "permit")))?;
            line(f, "remedy", &format!("\"{}\" has room for its whole capacity", debt.nearby_policy))?;
            line(f, "", &format!("It has {}. Switching gives every key a full bucket.", debt.difference))?;
        } else if let Some(warning) = &self.warning {
            line(f, "warning", warning)?;
        }
        line(f, "worst case", &self.worst_case(&length))?;
        line(f, "empty to full", &self.empty_to_full())?;
        if let Some(other) = self.idle_beside.and_then(|other| whole.policies.get(other)) {
            line(f, "in this stack", &format!("no effect: \"{}\" is always stricter", other.policy))?;
        }
        Ok(())
    }

    /// Returns the time in which a key gets its sustained permits.
    fn cycle(&self) -> String {
        let length = self.period.map_or_else(|| unit(self.span_ms), str::to_owned);
        // `span` would round the step away.
        self.step.map_or_else(|| length.clone(), |step| format!("{length} plus one {step}"))
    }

    fn in_words(&self, length: &str) -> String {
        let count = grouped(self.burst);
        match self.numbers {
            PolicyParams::Fixed { window: Window::Calendar { period, utc_offset_minutes, .. }, .. } => {
                format!("Calendar window: up to {count} in each {length}. {}", start(period, utc_offset_minutes))
            }
            PolicyParams::Sliding { window: Window::Stepped { step, .. }, .. } => format!(
                "Sliding window: up to {count} in any {length}, wherever it begins. A permit returns at most one {} late.",
                step.name()
            ),
            PolicyParams::Fixed { .. } => {
                format!("Fixed window: up to {count} in each {length}. Windows are counted from 1970 in UTC.")
            }
            PolicyParams::Bucket { .. } => format!(
                "Token bucket: holds up to {count} permits and gains {} every {length}, evenly. It starts full.",
                grouped(self.sustained)
            ),
            PolicyParams::Sliding { .. } => {
                format!("Sliding window: up to {count} in any {length}, wherever it begins, exact to the millisecond.")
            }
        }
    }

    fn worst_case(&self, length: &str) -> String {
        let most = grouped(self.most_in_any_span);
        match self.numbers {
            PolicyParams::Fixed { .. } if self.span_ms == 1 => format!("{most} in any {length}"),
            PolicyParams::Fixed { limit, .. } => {
                let (both, limit) = (grouped(2 * limit), grouped(limit));
                format!("{both} within 2 ms: {limit} at the end of a window, {limit} at the start of the next")
            }
            PolicyParams::Bucket { capacity, refill, .. } => {
                format!(
                    "{} at once, and {} more in the next {}",
                    grouped(capacity),
                    grouped(refill),
                    span(self.span_ms)
                )
            }
            PolicyParams::Sliding { .. } => format!("{most} in any {length}"),
        }
    }

    fn empty_to_full(&self) -> String {
        let time = span(self.empty_to_full_ms);
        match self.numbers {
            PolicyParams::Fixed { .. } => format!("at the start of the next window, at most {time}"),
            PolicyParams::Bucket { .. } => time,
            PolicyParams::Sliding { window: Window::Stepped { length_ms, step, .. }, .. } => {
                format!("at most {} plus one {} after the last allowed request", span(length_ms), step.name())
            }
            PolicyParams::Sliding { .. } => format!("{time} after the last allowed request"),
        }
    }

    /// Returns the rate per second, if the policy has another period.
    fn per_second(&self) -> String {
        let cycle_ms = self.numbers.cycle_ms();
        if cycle_ms == 1000 {
            return String::new();
        }
        let thousandths = u128::from(self.sustained) * 1_000_000 / u128::from(cycle_ms.max(1));
        if thousandths == 0 {
            return String::new();
        }
        let decimals = format!(".{:03}", thousandths % 1000);
        let decimals = decimals.trim_end_matches('0').trim_end_matches('.');
        let whole = u64::try_from(thousandths / 1000).unwrap_or(u64::MAX);
        format!(", about {}{decimals} a second", grouped(whole))
    }
}

/// Says when a calendar period starts.
fn start(period: Period, utc_offset_minutes: i16) -> String {
    let (sign, minutes) = (if utc_offset_minutes < 0 { '-' } else { '+' }, utc_offset_minutes.unsigned_abs());
    let offset = if minutes == 0 { String::new() } else { format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60) };
    let day = match period {
        Period::Week { from } => format!(" on {}{}", from.name()[..1].to_uppercase(), &from.name()[1..]),
        Period::Month { from_day: day @ 29.. } => format!(" on day {day}, or on the last day of a shorter month"),
        Period::Month { from_day } => format!(" on day {from_day}"),
        Period::Year => " on 1 January".to_owned(),
        _ => String::new(),
    };
    format!("It starts at 00:00 UTC{offset}{day}.")
}

/// Returns the length of a window or a refill period, as the name of a unit if it is one.
fn unit(ms: u64) -> String {
    match ms {
        1 => "millisecond".to_owned(),
        1000 => "second".to_owned(),
        60_000 => "minute".to_owned(),
        3_600_000 => "hour".to_owned(),
        86_400_000 => "day".to_owned(),
        // `span` drops the milliseconds of these, which would misstate a rate.
        60_001.. if !ms.is_multiple_of(1000) => format!("{} ms", grouped(ms)),
        _ => span(ms),
    }
}

fn line(f: &mut Formatter<'_>, name: &str, text: &str) -> fmt::Result {
    writeln!(f, "  {name:15} {text}")
}
