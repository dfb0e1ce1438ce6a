//! The output of `key show` and `key reset` for a concurrency limit. A store has its leases, but not the limit itself.

use crate::calendar;
use crate::text::counted;
use ratelimit_any::{Decision, Usage};
use serde_json::{Value, json};

pub(super) fn shown(title: &str, peek: &Decision, usage: &Usage, json: bool) -> String {
    let until_ms = peek.blocked.then_some(peek.at_ms);
    match until_ms {
        _ if json => {
            format!("{}\n", json!({ "blocked": peek.blocked, "blocked_until_ms": until_ms, "usage": fields(usage) }))
        }
        Some(until_ms) => format!("{title}: blocked; the block ends at {} UTC\n", calendar::text(until_ms)),
        None => format!("{title}: {} used\n", counted(usage.used.into(), "place")),
    }
}

pub(super) fn erased(title: &str, was_stored: bool, usage: &Usage, json: bool) -> String {
    if json {
        return format!("{}\n", json!({ "was_stored": was_stored, "usage": fields(usage) }));
    }
    let effect = match usage.used {
        _ if usage.blocked => "lifted a block".to_owned(),
        0 => return format!("{title}: no place was used\n"),
        used => format!("freed {}", counted(used.into(), "place")),
    };
    format!("{title}: reset\n  {effect}; running jobs count again from their next renewal\n")
}

fn fields(usage: &Usage) -> Value {
    json!([{ "policy": usage.policy, "used": usage.used, "blocked": usage.blocked }])
}
