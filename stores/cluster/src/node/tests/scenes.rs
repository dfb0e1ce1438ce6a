//! The steps from which tests build one exact order of messages. A is the oldest process, and leads at first.

use super::group::{Group, id};
use super::quotas::start;
use super::rules::{key, limit, take};
use crate::call::{ClusterCall, Operation};
use crate::node::{Input, Mode};

pub(super) const A: usize = 0;
pub(super) const B: usize = 1;
pub(super) const C: usize = 2;
pub(super) const D: usize = 3;

/// Slice sizes with which a book moves in its greeting, or one key at a time.
pub(super) const WHOLE: usize = usize::MAX;
pub(super) const SLICED: usize = 1;

const QUOTA: &str = "9/day";
const NAMES: [&str; 4] = ["ada", "bob", "eve", "joe"];

pub(super) fn started(size: usize, slice_bytes: usize) -> Group {
    let mut group = Group::new(1, 10);
    group.nodes[A].slice_bytes = slice_bytes;
    for _ in 1..size {
        start(&mut group);
    }
    group
}

/// Lets a process take a permit of each of the four keys.
pub(super) fn take_each(group: &mut Group, process: usize) {
    for name in NAMES {
        assert!(take(group, process, &limit(QUOTA), name).is_allowed());
    }
}

/// Returns how many permits of each key were counted. It takes another of each.
pub(super) fn used(group: &mut Group, process: usize) -> [u32; 4] {
    NAMES.map(|name| 8 - take(group, process, &limit(QUOTA), name).remaining)
}

/// Queues a call, without running a step.
pub(super) fn begin_call(group: &mut Group, process: usize, operation: Operation) {
    group.next_call += 1;
    let call = ClusterCall { limit: limit(QUOTA), now_ms: None, operation };
    group.inputs.push_back((process, Input::Call(group.next_call, call, u64::MAX)));
}

pub(super) fn begin_take(group: &mut Group, process: usize, name: &str) {
    begin_call(group, process, Operation::Take { key: key(name), cost: 1 });
}

/// Runs steps until a call has its reply, and drops the reply.
pub(super) fn await_reply(group: &mut Group) {
    group.run_until(|group| !group.replies.is_empty());
    group.replies.clear();
}

/// Closes a connection, which loses its messages in flight. Both ends notice before anything else.
pub(super) fn disconnect(group: &mut Group, one: usize, other: usize) {
    for (at, peer) in [(one, id(other)), (other, id(one))] {
        group.inputs.retain(|(to, input)| !matches!(input, Input::Received(from, _) if *to == at && *from == peer));
        group.inputs.push_front((at, Input::Closed(peer)));
    }
}

/// Queues the opening of a connection.
pub(super) fn reconnect(group: &mut Group, one: usize, other: usize) {
    group.inputs.extend([(one, Input::Opened(id(other))), (other, Input::Opened(id(one)))]);
}

/// Stops a process at once. The others learn of it after the inputs that are queued.
pub(super) fn kill(group: &mut Group, process: usize) {
    group.nodes[process].mode = Mode::Left;
    group.apart.push(process);
    for other in (0..group.nodes.len()).filter(|other| *other != process) {
        group.inputs.extend([(other, Input::Closed(id(process))), (other, Input::Down(id(process)))]);
    }
}
