//! Which shares of exited members a busy key drops, and what the others cost in a handover.

use super::group::{Group, id};
use super::quotas::{act, connect, crash, cut_off, groups, restart, start};
use super::rules::{key, later, limit, take};
use crate::call::{Action, ClusterCall, Limit, Operation, Reply};
use crate::node::{Body, Input, Message, Mode, NodeId, Session};

fn leave(group: &mut Group, process: usize) {
    group.step(process, Input::Leave);
    assert_eq!(group.nodes[process].mode, Mode::Left);
    cut_off(group, process);
}

/// Lets a process take a permit of "ada" each second.
fn keep_busy(group: &mut Group, process: usize, limit: &Limit, seconds: u32) {
    for _ in 0..seconds {
        assert!(take(group, process, limit, "ada").is_allowed());
        later(group, 1_000);
    }
}

fn used(group: &mut Group, process: usize, limit: &Limit) -> u32 {
    let usage = Operation::Usage { key: key("ada"), limits: Vec::new(), policy: 0 };
    let Reply::Decision(usage) = group.call(process, limit, None, usage) else { panic!("no usage") };
    usage.cost
}

#[test]
fn a_busy_key_keeps_an_exited_member_only_while_its_permits_count() {
    for (text, stays) in [
        ("sliding 99/5s", false),
        ("sliding 99/5s by second", false),
        ("99/2s; sliding 99/5s", false),
        ("bucket 20 + 2/s; sliding 99/5s", false),
        ("99/month", true),
        ("sliding 99/5s; 99/day", true),
        // The bucket never fills, so the age of the permits does not matter.
        ("bucket 12 + 1/s", true),
    ] {
        let ([mut group, _], limit) = (groups(), limit(text));
        act(&mut group, 2, &limit, Action::Take { cost: 10 });
        leave(&mut group, 2);
        keep_busy(&mut group, 1, &limit, 40);
        start(&mut group);
        assert_eq!(group.nodes[0].books.owners().contains(&id(2)), stays, "{text}");
        assert_eq!(group.nodes[0].peers.find(id(2)).is_some(), stays, "{text}");
    }
}

#[test]
fn a_key_that_stays_blocked_forgets_the_members_that_only_kept_its_backup() {
    let ([mut group, _], limit) = (groups(), limit("5/s"));
    act(&mut group, 0, &limit, Action::Block { for_ms: 900_000 });
    (1..6).for_each(|process| restart(&mut group, process));
    later(&mut group, 2_000);
    assert_eq!(group.nodes[0].books.owners(), [0, 6, 7].map(id).into());
    assert!(take(&mut group, 7, &limit, "ada").blocked);
}

#[test]
fn a_returning_leader_does_not_revive_a_lease_that_an_exited_member_has_released() {
    for mut group in groups() {
        let (limit, at_ms) = (limit("sliding 9/hour"), group.now.unix_ms);
        act(&mut group, 2, &limit, Action::Take { cost: 5 });
        cut_off(&mut group, 0);
        assert_eq!(act(&mut group, 2, &limit, Action::Release { cost: 5, at_ms }), Reply::Refunded(5));
        keep_busy(&mut group, 1, &limit, 2);
        leave(&mut group, 2);
        later(&mut group, 700_000);
        connect(&mut group, 0);
        assert_eq!(used(&mut group, 1, &limit), 2);
    }
}

/// What one side of a partition learns about a member on the other, after it is down: nothing, that a firewall rejects
/// connections, or that it is up again while its book has not arrived.
const SIGNS: [fn(NodeId) -> Input; 3] = [Input::Down, Input::Ended, Input::Up];

#[test]
fn a_former_leader_does_not_revive_a_refund_of_a_member_that_has_no_share_left() {
    for sign in SIGNS {
        for mut group in groups() {
            let (limit, at_ms) = (limit("sliding 9/hour"), group.now.unix_ms);
            act(&mut group, 2, &limit, Action::Take { cost: 5 });
            cut_off(&mut group, 0);
            assert_eq!(act(&mut group, 2, &limit, Action::Refund { cost: 5, at_ms }), Reply::Refunded(5));
            leave(&mut group, 2);
            later(&mut group, 61_000);
            group.step(1, sign(id(0)));
            // Each new member makes the leader forget the exited ones that it no longer needs.
            group.step(1, Input::Up(id(9)));
            group.step(1, Input::Down(id(9)));
            group.step(1, Input::EndedLocally(id(9)));
            group.nodes[0].now.mono_ms -= 500;
            connect(&mut group, 0);
            assert_eq!(used(&mut group, 1, &limit), 0, "{:?}", sign(id(0)));
        }
    }
}

#[test]
fn a_bucket_that_is_full_on_one_side_of_a_partition_keeps_its_shares() {
    for sign in SIGNS {
        for mut group in groups() {
            let limit = limit("bucket 10 + 1/s; sliding 99/5s");
            act(&mut group, 2, &limit, Action::Take { cost: 10 });
            leave(&mut group, 2);
            cut_off(&mut group, 1);
            group.step(0, sign(id(1)));
            act(&mut group, 1, &limit, Action::Charge { cost: 100 });
            for _ in 0..10 {
                later(&mut group, 4_000);
                assert!(take(&mut group, 0, &limit, "ada").is_allowed());
            }
            connect(&mut group, 1);
            // 41.5 seconds have passed. The leader has replaced its own permits each time it found the bucket full.
            assert_eq!(used(&mut group, 0, &limit), 10 + 100 + 1 - 41, "{:?}", sign(id(1)));
        }
    }
}

#[test]
fn a_member_behind_a_firewall_does_not_count_as_exited() {
    let ([mut group, _], limit) = (groups(), limit("sliding 99/5s"));
    let _ = take(&mut group, 1, &limit, "ada");
    keep_busy(&mut group, 0, &limit, 610);
    cut_off(&mut group, 1);
    group.step(0, Input::Ended(id(1)));
    keep_busy(&mut group, 0, &limit, 10);
    assert!(group.nodes[0].books.owners().contains(&id(1)));
}

/// Returns after how many minutes a busy key drops an exited member's share, while `disturb` runs each minute.
fn minutes_until_dropped(disturb: impl Fn(&mut Group)) -> Option<u32> {
    let ([mut group, _], limit) = (groups(), limit("bucket 20 + 2/s; sliding 99/5s"));
    act(&mut group, 2, &limit, Action::Take { cost: 10 });
    leave(&mut group, 2);
    (1..20).find(|_| {
        disturb(&mut group);
        // `disturb` takes up to a second.
        keep_busy(&mut group, 0, &limit, 59);
        !group.nodes[0].books.owners().contains(&id(2))
    })
}

#[test]
fn workers_that_are_killed_again_and_again_delay_the_drop_only_on_another_machine() {
    let kill_worker = |group: &mut Group, ended: fn(NodeId) -> Input| {
        let worker = group.nodes.len();
        start(group);
        crash(group, worker);
        group.step(0, ended(id(worker)));
    };
    assert_eq!(minutes_until_dropped(|group| kill_worker(group, Input::EndedLocally)), Some(1));
    assert_eq!(minutes_until_dropped(|group| kill_worker(group, Input::Ended)), Some(11));
}

#[test]
fn a_member_that_never_joins_delays_the_drop_only_if_it_was_lost() {
    assert_eq!(minutes_until_dropped(|group| group.step(0, Input::Up(id(9)))), Some(1));
    let lose_and_find = |group: &mut Group| {
        group.step(0, Input::Down(id(1)));
        group.step(0, Input::Up(id(1)));
    };
    assert_eq!(minutes_until_dropped(lose_and_find), Some(11));
}

#[test]
fn a_member_that_has_rejoined_does_not_delay_the_drop() {
    let partition = |group: &mut Group| {
        cut_off(group, 1);
        connect(group, 1);
    };
    assert_eq!(minutes_until_dropped(partition), Some(1));
}

#[test]
fn a_leader_whose_clock_is_ahead_of_a_member_keeps_the_shares() {
    for is_ahead in [true, false] {
        let ([mut group, _], limit) = (groups(), limit("sliding 99/hour"));
        act(&mut group, 2, &limit, Action::Take { cost: 10 });
        leave(&mut group, 2);
        let offset_ms = group.nodes[0].peers.get(id(1)).offset_ms;
        for _ in 0..3 {
            group.now.unix_ms += 2_400_000;
            group.step(1, Input::Tick);
            if is_ahead {
                group.nodes[0].peers.get(id(1)).offset_ms = offset_ms;
            }
            assert!(take(&mut group, 0, &limit, "ada").is_allowed());
        }
        assert_eq!(group.nodes[0].books.owners().contains(&id(2)), is_ahead);
    }
}

/// The exited member is put in a state that none can have, which a scan would find.
#[test]
fn a_check_scans_no_exited_member() {
    let ([mut group, _], limit) = (groups(), limit("9/month"));
    let _ = take(&mut group, 2, &limit, "ada");
    leave(&mut group, 2);
    let leader = &mut group.nodes[0];
    leader.expect_slices(id(2), Session::MAX);
    leader.peers.get(id(2)).lost_at_ms = Some(group.now.mono_ms);
    // It would wait for the slices, or be degraded.
    let decision = take(&mut group, 1, &limit, "ada");
    assert_eq!((decision.remaining, decision.degraded), (7, false));
}

/// Returns how many shares and books the slices of a handover carry, while a key that all workers have used is busy.
fn handover_size(workers: usize) -> usize {
    let (limit, mut group) = (limit("9999/month"), Group::new(1, 10_000));
    group.nodes[0].slice_bytes = 1;
    start(&mut group);
    for worker in 2..2 + workers {
        start(&mut group);
        let _ = [take(&mut group, worker, &limit, "ada"), take(&mut group, worker, &limit, &worker.to_string())];
        leave(&mut group, worker);
    }
    group.inputs.push_back((0, Input::Leave));
    let (mut size, mut calls) = (0, 0);
    while let Some((_, input)) = group.inputs.front() {
        if let Input::Received(_, Message { body: Body::Slice { books, .. }, .. }) = input {
            size += books.len();
            size += books.iter().flat_map(|(.., book)| book).map(|(_, shares)| shares.len()).sum::<usize>();
            let operation = Operation::Take { key: key("ada"), cost: 1 };
            let call = ClusterCall { limit: limit.clone(), now_ms: None, operation };
            group.next_call += 1;
            group.inputs.push_back((1, Input::Call(group.next_call, call, u64::MAX)));
            calls += 1;
        }
        group.run(1);
    }
    later(&mut group, 100);
    assert_eq!((group.nodes[0].mode, group.replies.drain(..).count()), (Mode::Left, calls));
    assert_eq!(used(&mut group, 1, &limit) as usize, workers + calls);
    size
}

#[test]
fn a_handover_under_traffic_grows_linearly_with_the_exited_members() {
    let [small, large] = [20, 40].map(handover_size);
    assert!(large <= 2 * small, "{small} for 20 workers, {large} for 40");
}

#[test]
fn a_burst_in_a_handover_requests_few_keys_at_once_if_each_may_have_thousands_of_shares() {
    let (limit, mut group) = (limit("9/month"), Group::new(1, 100));
    group.nodes[0].slice_bytes = 1;
    start(&mut group);
    for number in 0..40 {
        let _ = take(&mut group, 0, &limit, &number.to_string());
    }
    for exited in 2..8_002 {
        group.nodes[0].peers.get(id(exited)).copy.set_complete(1);
    }
    group.inputs.push_back((0, Input::Leave));
    for number in 0..40 {
        let operation = Operation::Take { key: key(&number.to_string()), cost: 1 };
        let call = ClusterCall { limit: limit.clone(), now_ms: None, operation };
        group.inputs.push_back((1, Input::Call(100 + number, call, u64::MAX)));
    }
    let mut most_keys = 0;
    while let Some((_, input)) = group.inputs.front() {
        if let Input::Received(_, Message { body: Body::Fetch { keys, .. }, .. }) = input {
            most_keys = most_keys.max(keys.len());
        }
        group.run(1);
    }
    assert_eq!((most_keys, group.replies.len()), (4, 40));
    assert!(group.replies.iter().all(|(_, reply)| matches!(reply, Reply::Decision(made) if made.remaining == 7)));
}
