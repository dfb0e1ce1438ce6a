//! A Hello that arrives after another leader has served its sender erases no permits.

use super::group::{Group, id};
use super::quotas::cut_off;
use super::rules::later;
use super::scenes::{A, B, C, D, SLICED, WHOLE, begin_take, disconnect, kill, reconnect, started, take_each, used};
use crate::node::{Body, Input, Message, Mode, Output};

/// C rejoins A in a new session and gets permits, while B has timed it out. Returns C's messages to B, which are late.
fn rejoin(group: &mut Group) -> Vec<(usize, Input)> {
    group.step(B, Input::Down(id(C)));
    group.slow.push((C, B));
    disconnect(group, A, C);
    reconnect(group, A, C);
    take_each(group, C);
    group.slow.clear();
    group.inputs.drain(..).collect()
}

/// Lets B open the connection and read those messages, before anything else.
fn deliver_late(group: &mut Group, late: Vec<(usize, Input)>) {
    let queued = std::mem::take(&mut group.inputs);
    group.inputs.push_back((B, Input::Opened(id(C))));
    group.inputs.extend(late);
    let steps = group.inputs.len();
    group.inputs.extend(queued);
    let slow = std::mem::take(&mut group.slow);
    group.run(steps);
    group.slow = slow;
}

#[test]
fn a_late_hello_erases_nothing_at_any_step_of_a_handover() {
    for (slice_bytes, next_leader) in [(WHOLE, B), (WHOLE, D), (SLICED, B), (SLICED, D)] {
        for steps in 0..25 {
            let mut group = started(4, SLICED);
            group.nodes[C].slice_bytes = slice_bytes;
            take_each(&mut group, C);
            let late = rejoin(&mut group);
            kill(&mut group, C);
            group.inputs.push_back((A, Input::Leave));
            group.run_until(|group| group.nodes[B].mode == Mode::Leading);
            group.run(steps);
            deliver_late(&mut group, late);
            group.inputs.push_front((B, Input::Down(id(C))));
            if next_leader == D {
                group.nodes[B].slice_bytes = WHOLE;
                group.inputs.push_front((B, Input::Leave));
            }
            later(&mut group, 500);
            assert_eq!(group.nodes[A].mode, Mode::Left);
            cut_off(&mut group, A);
            assert_eq!(used(&mut group, next_leader), [2; 4], "after {steps} steps");
        }
    }
}

#[test]
fn a_hello_from_an_earlier_session_than_the_stored_book_is_ignored() {
    let mut group = started(3, WHOLE);
    let late = rejoin(&mut group);
    group.apart.push(B);
    group.step(C, Input::Leave);
    kill(&mut group, C);
    group.apart = vec![C];
    group.step(A, Input::Leave);
    group.step(B, Input::Opened(id(C)));
    let leader = &mut group.nodes[B];
    assert_eq!((leader.mode, leader.peers.get(id(C)).copy.session()), (Mode::Leading, 3));
    let outputs: Vec<Output> = late.into_iter().flat_map(|(_, input)| leader.step(input, group.now)).collect();
    assert_eq!(outputs, []);
    assert_eq!(leader.peers.others(), [id(C)], "it still probes the sender");
}

#[test]
fn a_late_short_hello_does_not_hide_a_grant_in_flight() {
    for steps in 0..6 {
        let mut group = started(3, SLICED);
        take_each(&mut group, C);
        let late = rejoin(&mut group);
        // C hears nothing more of A, so it would answer a Fetch without this permit.
        group.slow.push((A, C));
        begin_take(&mut group, C, "ada");
        group.run(usize::MAX);
        group.inputs.push_back((A, Input::Leave));
        group.run_until(|group| group.nodes[B].mode == Mode::Leading);
        group.run(steps);
        deliver_late(&mut group, late);
        group.run(usize::MAX);
        assert_eq!(used(&mut group, B), [3, 2, 2, 2], "after {steps} steps");
    }
}

#[test]
fn a_deferred_hello_is_accepted_when_it_is_repeated() {
    let mut group = started(3, SLICED);
    take_each(&mut group, C);
    group.step(B, Input::Down(id(C)));
    disconnect(&mut group, A, C);
    group.slow = vec![(B, C), (C, B)];
    group.inputs.push_back((A, Input::Leave));
    group.run_until(|group| group.nodes[B].mode == Mode::Leading);
    group.slow = vec![(A, B)];
    group.step(B, Input::Opened(id(C)));
    assert_eq!(group.nodes[C].mode, Mode::Waiting);
    group.slow.clear();
    later(&mut group, 200);
    assert_eq!(used(&mut group, C), [1; 4]);
}

#[test]
fn a_repeated_hello_does_not_end_the_transfer_that_it_began() {
    let mut group = started(3, SLICED);
    take_each(&mut group, C);
    group.inputs.push_back((A, Input::Leave));
    group.run_until(|group| group.nodes[B].mode == Mode::Leading);
    // A has fetched C's book in the same session, as the other leader of a partition can.
    let session = group.nodes[C].session;
    group.nodes[A].peers.get(id(C)).copy.set_complete(session);
    group.slow.push((C, B));
    group.run(usize::MAX);
    let hello = Message { from: session, to: 0, body: Body::ShortHello { leaving: false } };
    group.nodes[B].step(Input::Received(id(C), hello), group.now);
    group.slow.clear();
    group.run(usize::MAX);
    assert!(!group.nodes[B].peers.get(id(C)).copy.is_partial());
}

/// B leads on a ShortYes of C, which has meanwhile gone back to A.
#[test]
fn a_late_hello_does_not_leave_the_leader_waiting_for_an_interrupted_transfer() {
    let mut group = started(3, SLICED);
    take_each(&mut group, C);
    disconnect(&mut group, A, B);
    disconnect(&mut group, A, C);
    group.run(usize::MAX);
    assert_eq!(group.nodes[C].leader(), Some(id(B)));
    // Only C notices that its connection to B is replaced. Its book now fits in a Hello.
    group.nodes[C].slice_bytes = WHOLE;
    group.slow = vec![(B, C), (C, B)];
    group.step(C, Input::Closed(id(B)));
    group.step(C, Input::Opened(id(B)));
    reconnect(&mut group, A, C);
    take_each(&mut group, C);
    let late = group.inputs.drain(..).collect();
    group.slow.push((A, C));
    group.step(A, Input::Leave);
    reconnect(&mut group, A, B);
    group.run(usize::MAX);
    assert!(group.nodes[B].mode == Mode::Leading && group.nodes[B].is_fetching());
    group.step(B, Input::Closed(id(C)));
    deliver_late(&mut group, late);
    group.run(usize::MAX);
    assert_eq!(used(&mut group, B), [2; 4]);
}

/// C's Hello is not late at all, but has the session of A's copy, because A's Welcome was lost.
#[test]
fn a_deferred_process_releases_a_follower_whose_slices_the_leader_needs() {
    let mut group = started(4, SLICED);
    take_each(&mut group, A);
    take_each(&mut group, D);
    // The others have timed C out, and it reaches A first.
    for peer in [A, B, D] {
        disconnect(&mut group, C, peer);
        group.inputs.push_back((peer, Input::Down(id(C))));
    }
    group.slow = vec![(A, C)];
    reconnect(&mut group, A, C);
    group.run(usize::MAX);
    disconnect(&mut group, A, C);
    group.slow.clear();
    // B takes over. D's transfer is interrupted, and D answers C with a Yes.
    group.inputs.push_back((A, Input::Leave));
    group.run_until(|group| group.nodes[B].books.len() == 2);
    disconnect(&mut group, B, D);
    reconnect(&mut group, C, D);
    group.run(usize::MAX);
    assert_eq!(group.nodes[D].leader(), Some(id(C)));
    for (one, other) in [(B, C), (B, D), (A, C)] {
        reconnect(&mut group, one, other);
    }
    later(&mut group, 500);
    assert_eq!(group.nodes[A].mode, Mode::Left);
    assert_eq!(used(&mut group, C), [2; 4]);
}
