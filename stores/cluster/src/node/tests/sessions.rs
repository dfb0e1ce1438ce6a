//! What a session or a connection leaves behind does not count in the next one.

use super::group::id;
use super::quotas::cut_off;
use super::rules::later;
use super::scenes::{A, B, C, D, SLICED, WHOLE, begin_take, disconnect, kill, reconnect, started, take_each, used};
use crate::call::Reply;
use crate::node::{Body, Input, Message, Mode, PAUSE_MS};

fn is_yes(input: &Input) -> bool {
    matches!(input, Input::Received(_, Message { body: Body::Yes(_), .. }))
}

fn requests_keys(input: &Input) -> bool {
    matches!(input, Input::Received(_, Message { body: Body::Fetch { keys, .. }, .. }) if !keys.is_empty())
}

/// The network layer probes quiet connections for as long as calls of followers wait.
#[test]
fn a_candidate_that_gives_up_drops_the_calls_of_its_followers() {
    let mut group = started(4, WHOLE);
    kill(&mut group, A);
    // C hears nothing of B, and collects D's Yes and its call.
    group.slow = vec![(B, C), (B, D)];
    begin_take(&mut group, D, "ada");
    group.run(usize::MAX);
    assert!(group.nodes[C].has_early_calls());
    group.slow.clear();
    group.run(usize::MAX);
    assert_eq!((group.nodes[C].leader(), group.replies.len()), (Some(id(B)), 1));
    assert!(!group.nodes[C].has_early_calls());
}

#[test]
fn a_leader_that_was_paused_in_a_round_fetches_the_keys_of_the_calls_that_wait_now() {
    let mut group = started(4, SLICED);
    take_each(&mut group, C);
    kill(&mut group, A);
    // A round begins for a call of D.
    begin_take(&mut group, D, "joe");
    group.run_until(|group| group.inputs.iter().any(|(_, input)| requests_keys(input)));
    // That call is cancelled during B's pause, and another takes its place.
    group.nodes[B].now.mono_ms -= PAUSE_MS;
    group.inputs.push_front((B, Input::Searched));
    group.inputs.push_back((D, Input::Cancel(group.next_call)));
    begin_take(&mut group, D, "ada");
    later(&mut group, 200);
    assert!(matches!(group.replies[..], [(_, Reply::Decision(made))] if made.remaining == 7), "{:?}", group.replies);
}

#[test]
fn a_candidate_greets_a_process_again_whose_yes_has_ended() {
    let mut group = started(4, WHOLE);
    kill(&mut group, A);
    group.slow = vec![(B, D), (C, D)];
    group.run(usize::MAX);
    assert_eq!(group.nodes[C].leader(), Some(id(B)));
    // C and D leave, and D follows C. Only C can release it, after it has answered B again.
    group.slow = vec![(B, C), (B, D)];
    group.inputs.retain(|(to, _)| *to != D);
    group.step(D, Input::Leave);
    group.step(C, Input::Leave);
    assert_eq!(group.nodes[D].leader(), Some(id(C)));
    group.slow.clear();
    later(&mut group, 500);
    assert_eq!([B, C, D].map(|process| group.nodes[process].mode), [Mode::Leading, Mode::Left, Mode::Left]);
}

#[test]
fn a_yes_to_an_earlier_session_does_not_let_a_leaving_process_exit() {
    let mut group = started(3, WHOLE);
    take_each(&mut group, B);
    kill(&mut group, A);
    group.inputs.push_back((B, Input::Ended(id(A))));
    group.run_until(|group| matches!(group.inputs.front(), Some((B, input)) if is_yes(input)));
    group.inputs.push_front((B, Input::Leave));
    later(&mut group, 500);
    cut_off(&mut group, B);
    assert_eq!(used(&mut group, C), [1; 4]);
}

#[test]
fn a_transfer_that_restarts_takes_no_reply_to_a_fetch_of_the_old_one() {
    let mut group = started(3, SLICED);
    take_each(&mut group, B);
    take_each(&mut group, C);
    // B and C leave. A gets B's first slice, and the round waits for C's.
    group.slow = vec![(A, C), (B, C), (C, B)];
    group.step(C, Input::Leave);
    group.step(B, Input::Leave);
    // The next round begins when B has a new connection, but its Hello has not arrived.
    disconnect(&mut group, A, B);
    reconnect(&mut group, A, B);
    group.slow = vec![(B, A), (B, C), (C, B)];
    group.run(usize::MAX);
    begin_take(&mut group, A, "ada");
    group.run(usize::MAX);
    group.slow = vec![(B, C), (C, B)];
    group.run(usize::MAX);
    assert!(matches!(group.replies[..], [(_, Reply::Decision(made))] if made.remaining == 6), "{:?}", group.replies);
}
