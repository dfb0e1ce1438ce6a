//! Warnings that a replay's results may be misleading.

use super::proxies;
use crate::calendar;
use crate::replay::address;
use crate::replay::args::ReplayArgs;
use crate::replay::deciding::order::{Order, WINDOW_MS};
use crate::replay::log::Format;
use crate::replay::log::field::Field;
use crate::replay::run::Replayed;
use crate::text::{counted, grouped, list, printable, span};
use ratelimit_core::Policy;

/// How many keys are examined, and how many are shown.
const EXAMINED: usize = 1000;
const SHOWN: usize = 3;
/// Requests before this time, the start of 1980, have a wrong time.
const FIRST_MS: u64 = 315_532_800_000;
/// An error of a second is more than a fifth of any shorter period. `replay --help` states it.
const SHORT_PERIOD_MS: u64 = 5000;

/// Returns a message for each warning that applies.
pub(super) fn find(args: &ReplayArgs, replayed: &Replayed) -> Vec<String> {
    let keys = [missing_value(args, replayed), not_addresses(args, replayed)];
    let others = [
        mixed_formats(replayed),
        repeats(replayed),
        not_sorted(args, replayed),
        no_seconds(replayed),
        whole_seconds(args, replayed),
        in_1970(replayed),
        plot(args),
    ];
    keys.into_iter().flatten().chain(proxies::find(args, replayed)).chain(others.into_iter().flatten()).collect()
}

/// No request has the key or the cost.
fn missing_value(args: &ReplayArgs, replayed: &Replayed) -> Option<String> {
    let log = replayed.logs.iter().find(|log| log.keyless + log.costless > 0)?;
    let wanted = if log.costless > 0 { args.cost.as_deref()? } else { args.key.text() };
    let fields = list(&log.names);
    (replayed.tally.requests == 0)
        .then(|| format!("no line has a value for \"{}\". Fields of this log: {fields}", printable(wanted.as_bytes())))
}

/// Most keys that should be addresses are not.
fn not_addresses(args: &ReplayArgs, replayed: &Replayed) -> Option<String> {
    let at = args.key.fields().iter().position(|field| matches!(field, Field::Ip(_) | Field::Forwarded(_)))?;
    let part = |number| args.key.part(replayed.identities.get(number).0, at);
    let examined = replayed.identities.len().min(EXAMINED);
    let others: Vec<&[u8]> = (0..examined).map(part).filter(|part| !address::is_key(part)).collect();
    let first: Vec<String> = others.iter().take(SHOWN).map(|part| format!("\"{}\"", printable(part))).collect();
    (others.len() * 2 > examined).then(|| {
        format!(
            "most keys are not addresses: {}. If the client is elsewhere in the line, describe the line with --format, \
             or name the field with --key ip:NAME",
            first.join(", ")
        )
    })
}

/// A log has requests in several formats for the same time. They can be from one service or from several.
fn mixed_formats(replayed: &Replayed) -> Option<String> {
    let log = replayed.logs.iter().find(|log| log.formats.has_overlap())?;
    let mut choices = Vec::new();
    for (format, requests) in log.formats.requests() {
        choices.push(format!("--format {} ({})", format.name()?, counted(requests, "request")));
    }
    Some(format!(
        "each request may count twice: {} has requests in different formats for the same time. If a proxy and its \
         application both log them, choose one format: {}",
        log.source,
        choices.join(" or ")
    ))
}

/// Many requests of a log have no main line.
fn repeats(replayed: &Replayed) -> Option<String> {
    let log = replayed.logs.iter().find(|log| log.lacks_main_lines)?;
    Some(format!(
        "requests may count several times or not at all: in {}, many have no completion or incoming request near \
         their other lines. Filter the log for a kind of line that every request has, as with grep -a MESSAGE LOG. \
         Filter for responseTime only if every completion is logged",
        log.source
    ))
}

/// Requests were decided after later ones, and so not at their own time.
fn not_sorted(args: &ReplayArgs, replayed: &Replayed) -> Option<String> {
    let late = &replayed.tally.decided;
    let advice = match (args.order(), args.order) {
        _ if late.requests == 0 => return None,
        (Order::File, None) => "--decisions and --digest keep the order of the file: add --order time",
        // A little disorder is what the user asked for.
        (Order::File, Some(_)) if late.most_ms <= WINDOW_MS => return None,
        _ => "Use --order sort, which holds all requests in memory",
    };
    Some(format!(
        "the log is not sorted by time: {} of {} came after a later one, by up to {}, so the figures can be wrong. \
         {advice}",
        grouped(late.requests),
        counted(replayed.tally.requests, "request"),
        span(late.most_ms)
    ))
}

fn has_table(replayed: &Replayed) -> bool {
    replayed.logs.iter().filter_map(|log| log.layout.as_ref()).any(|layout| layout.format == Format::Csv)
}

/// A spreadsheet saves times as it shows them, often without seconds.
fn no_seconds(replayed: &Replayed) -> Option<String> {
    (has_table(replayed) && replayed.tally.requests > 1 && !replayed.tally.has_seconds).then(|| {
        "all times are whole minutes, so the requests of a minute come at once. Export the times with seconds"
            .to_owned()
    })
}

/// A log has only whole seconds, and a policy depends on when a request came within its second.
fn whole_seconds(args: &ReplayArgs, replayed: &Replayed) -> Option<String> {
    let log = replayed.logs.iter().find(|log| log.layout.is_some() && !log.has_milliseconds)?;
    let policies = args.limits.iter().flat_map(|limit| &limit.policies);
    let fine: Vec<String> =
        policies.filter(|policy| needs_milliseconds(policy)).map(|it| format!("\"{it}\"")).collect();
    (replayed.tally.requests > 1 && !fine.is_empty()).then(|| {
        format!(
            "the timestamps of {} are whole seconds, too coarse for {}: the requests of each second are replayed at \
             once, so the figures can be wrong. Log milliseconds (nginx: $msec, Apache: %{{msec}}t), or test a limit \
             with a longer window or a larger bucket",
            log.source,
            fine.join(" and ")
        )
    })
}

/// Returns whether an error of up to a second in each time can change many decisions. That is so if the policy's period
/// is short: its window, or the time in which its empty bucket fills.
fn needs_milliseconds(policy: &Policy) -> bool {
    let length_ms = policy.window().length_ms();
    match *policy {
        // Windows of whole seconds begin on a second, so each request stays in its window.
        Policy::FixedWindow { .. } if length_ms.is_multiple_of(1000) => false,
        Policy::FixedWindow { limit, .. } | Policy::SlidingWindow { limit, .. } => {
            limit > 0 && length_ms < SHORT_PERIOD_MS
        }
        Policy::TokenBucket { capacity, refill, .. } => {
            capacity > 0
                && u128::from(capacity) * u128::from(length_ms) < u128::from(refill) * u128::from(SHORT_PERIOD_MS)
        }
    }
}

/// All requests are from the first years of Unix time.
fn in_1970(replayed: &Replayed) -> Option<String> {
    let (_, to_ms) = replayed.tally.span_ms.filter(|(_, to_ms)| *to_ms < FIRST_MS)?;
    let days = if has_table(replayed) { ". If it is a count of days, add --date-format days" } else { "" };
    Some(format!(
        "the last request is dated {}. If the time is in another field, name it with --time-field{days}",
        calendar::text(to_ms)
    ))
}

/// The name of the plot is that of another kind of picture.
fn plot(args: &ReplayArgs) -> Option<String> {
    let path = args.plot.as_ref()?;
    let extension = path.extension()?.to_str()?.to_ascii_lowercase();
    let svg = path.with_extension("svg");
    ["png", "jpg", "jpeg", "gif", "webp", "pdf"]
        .contains(&&extension[..])
        .then(|| format!("--plot writes SVG: name the file {}", printable(svg.display().to_string().as_bytes())))
}
