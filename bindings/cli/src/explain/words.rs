//! Writes the explanation in words.

use super::bound::PolicyParams;
use super::{Explanation, PolicyExplanation};
use crate::text::{bytes, counted, grouped, span};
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
        writeln!(f, "  A request is allowed if every policy allows it. A refused request takes no permits.")?;
        line(
            f,
            "burst",
            &format!("{} at once, the least of all policies, also the largest cost", counted(self.burst, "permit")),
        )?;
        if let Some(slowest) = self.slowest.and_then(|slowest| self.policies.get(slowest)) {
            let rate = format!("{} every {}", counted(slowest.sustained, "permit"), unit(slowest.span_ms));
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
        let length = unit(self.span_ms);
        writeln!(f, "  {}", self.in_words(&length))?;
        if self.burst == 0 {
            return writeln!(f, "  It refuses every request.");
        }
        line(f, "burst", &format!("{} at once, also the largest cost", counted(self.burst, "permit")))?;
        line(f, "sustained", &format!("{} every {length}{}", counted(self.sustained, "permit"), self.per_second()))?;
        line(f, "worst case", &self.worst_case(&length))?;
        line(f, "empty to full", &self.empty_to_full())?;
        if let Some(other) = self.idle_beside.and_then(|other| whole.policies.get(other)) {
            line(f, "in this stack", &format!("no effect: \"{}\" is always stricter", other.policy))?;
        }
        Ok(())
    }

    fn in_words(&self, length: &str) -> String {
        let count = grouped(self.burst);
        match self.numbers {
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
                let limit = grouped(limit);
                format!("{most} within 2 ms: {limit} at the end of a window, {limit} at the start of the next")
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
            PolicyParams::Sliding { .. } => format!("{time} after the last allowed request"),
        }
    }

    /// Returns the rate per second, if the policy has another period.
    fn per_second(&self) -> String {
        if self.span_ms == 1000 {
            return String::new();
        }
        let thousandths = u128::from(self.sustained) * 1_000_000 / u128::from(self.span_ms.max(1));
        if thousandths == 0 {
            return String::new();
        }
        let decimals = format!(".{:03}", thousandths % 1000);
        let decimals = decimals.trim_end_matches('0').trim_end_matches('.');
        let whole = u64::try_from(thousandths / 1000).unwrap_or(u64::MAX);
        format!(", about {}{decimals} a second", grouped(whole))
    }
}

/// Returns a duration as the name of a unit, if it is one.
fn unit(ms: u64) -> String {
    match ms {
        1 => "millisecond".to_owned(),
        1000 => "second".to_owned(),
        60_000 => "minute".to_owned(),
        3_600_000 => "hour".to_owned(),
        86_400_000 => "day".to_owned(),
        _ => span(ms),
    }
}

fn line(f: &mut Formatter<'_>, name: &str, text: &str) -> fmt::Result {
    writeln!(f, "  {name:15} {text}")
}
