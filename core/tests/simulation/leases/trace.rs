//! Prints the events of a run when one seed is replayed.

use super::link::{Command, Event};
use crate::seeds;
use ratelimit_core::driver::{Query, Reply};
use std::sync::LazyLock;

static IS_REPLAY: LazyLock<bool> = LazyLock::new(seeds::is_replay);

#[allow(clippy::print_stdout, reason = "tests")]
pub(super) fn trace(now_ms: u64, process: usize, describe: impl FnOnce() -> String) {
    if *IS_REPLAY {
        println!("{now_ms:>6} ms, process {process}: {}", describe());
    }
}

pub(super) fn describe_event(event: &Event) -> String {
    match event {
        Event::Sent(command) => format!("sends {}", describe_command(command)),
        Event::Read(command, Ok(Reply::Decision(it))) => format!("reads {}: {:?}", describe_command(command), it.kind),
        Event::Read(command, response) => format!("reads {}: {response:?}", describe_command(command)),
    }
}

fn describe_command(Command { number, purpose, query, .. }: &Command) -> String {
    match query {
        Query::Lease { id, action, .. } => format!("#{number} {purpose:?}, {action:?} {:02x?}", &id.0[..2]),
        _ => format!("#{number} {purpose:?}"),
    }
}
