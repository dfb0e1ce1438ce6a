use super::{Listener, Roster, View};
use crate::node::NodeId;
use std::net::SocketAddr;

const NONE: [&str; 0] = [];

fn id(number: u8) -> NodeId {
    NodeId { started_ms: number.into(), random: 0 }
}

fn at(number: u8) -> SocketAddr {
    ([10, 0, 0, number], 7946).into()
}

/// Process 1, with one name for all addresses.
fn roster(listen: &str, addresses: &[SocketAddr]) -> Roster {
    let mut roster = Roster::new(&["app:7946".into()], listen.parse().unwrap(), None);
    roster.resolved("app:7946".into(), addresses.to_vec());
    roster
}

/// Process 1 leads. It reaches some processes, and has lost others.
fn view(now_ms: u64, reached: &[u8], lost: &[u8]) -> View {
    let listener = |number: &u8| Listener { address: at(*number), id: id(*number), is_expected: true };
    View {
        me: id(1),
        now_ms,
        is_leaving: false,
        leader: Some(id(1)),
        reached: reached.iter().map(|number| (id(*number), at(*number))).collect(),
        unreached: [].into(),
        listeners: [&[1], reached, lost].concat().iter().map(listener).collect(),
    }
}

#[test]
fn a_listed_member_is_reported_once_after_ten_seconds_and_when_it_is_reached() {
    let mut roster = roster("0.0.0.0:7946", &[at(1), at(2), at(3)]);
    assert_eq!(roster.changes(&view(0, &[], &[])), NONE);
    assert_eq!(roster.changes(&view(9_999, &[2], &[])), NONE);
    let warning =
        "the member at 10.0.0.3:7946 has not been reached for 10 s; if it is running, it grants its own permits";
    assert_eq!(roster.changes(&view(10_000, &[2], &[])), [warning]);
    assert_eq!(roster.changes(&view(99_000, &[2], &[])), NONE);
    let status = roster.status(&view(99_000, &[2], &[]));
    assert_eq!((status.leader.as_deref(), status.is_leader), (Some("10.0.0.1:7946"), true));
    assert_eq!([status.connected, status.missing], [["10.0.0.2:7946"], ["10.0.0.3:7946"]]);
    assert_eq!(roster.changes(&view(99_001, &[2, 3], &[])), ["the member at 10.0.0.3:7946 is reachable again"]);
}

#[test]
fn a_lost_member_is_reported_at_once_and_does_not_recover_by_being_forgotten() {
    let mut roster = roster("0.0.0.0:7946", &[at(1)]);
    let warning = "the member at 10.0.0.2:7946 was lost without leaving; if it is running, it grants its own permits";
    assert_eq!(roster.changes(&view(0, &[], &[2])), [warning]);
    let mut later = view(600_000, &[], &[2]);
    later.listeners[1].is_expected = false;
    assert_eq!(roster.changes(&later), NONE);
    assert_eq!(roster.status(&later).missing, NONE);
}

#[test]
fn a_name_is_missing_without_an_address_but_not_for_an_unused_ip_version() {
    let mut roster = roster("0.0.0.0:7946", &[]);
    assert_eq!(roster.status(&view(0, &[], &[])).missing, ["app:7946"]);
    roster.resolved("app:7946".into(), vec![at(2), "[fd00::2]:7946".parse().unwrap()]);
    assert_eq!(roster.status(&view(0, &[], &[])).missing.len(), 2);
    assert_eq!(roster.status(&view(0, &[2], &[])).missing, NONE);
}

#[test]
fn a_loopback_listen_address_is_reported_once_if_a_member_is_remote() {
    let alone = view(0, &[], &[]);
    assert_eq!(roster("127.0.0.1:7946", &["127.0.0.1:7947".parse().unwrap()]).changes(&alone), NONE);
    let mut roster = roster("127.0.0.1:7946", &[at(2)]);
    let warning = "listen is 127.0.0.1:7946, which the member at 10.0.0.2:7946 cannot reach; \
                   set listen to an address such as 0.0.0.0:7946";
    assert_eq!(roster.changes(&alone), [warning]);
    assert_eq!(roster.changes(&alone), NONE);
}

#[test]
fn a_member_that_comes_and_goes_is_reported_as_lost_at_once_and_as_reachable_every_ten_seconds() {
    let mut roster = roster("0.0.0.0:7946", &[at(1)]);
    let flap = |second: u64| {
        if second.is_multiple_of(2) { view(second * 1_000, &[], &[2]) } else { view(second * 1_000, &[2], &[]) }
    };
    let seconds: Vec<_> = (0..20).filter(|second| !roster.changes(&flap(*second)).is_empty()).collect();
    assert_eq!(seconds, [0, 1, 2, 11, 12]);
    assert_eq!(roster.changes(&view(20_999, &[2], &[])), NONE);
    assert_eq!(roster.changes(&view(21_000, &[2], &[])), ["the member at 10.0.0.2:7946 is reachable again"]);
}

#[test]
fn a_process_that_leaves_reports_nothing() {
    let leaving = View { is_leaving: true, ..view(0, &[], &[2]) };
    assert_eq!(roster("0.0.0.0:7946", &[at(2)]).changes(&leaving), NONE);
}

#[test]
fn a_running_member_without_a_route_is_reported_once_but_not_one_that_crashed() {
    let mut roster = roster("0.0.0.0:7946", &[at(1)]);
    let chain = |second: u64| {
        let unreached = [(id(3), second < 2), (id(4), second >= 5 && second % 3 != 1)];
        let unreached = unreached.into_iter().filter(|(_, is_up)| *is_up).map(|(id, _)| id).collect();
        View { unreached, ..view(second * 1_000, &[2], &[]) }
    };
    let seconds: Vec<_> = (0..100).filter(|second| !roster.changes(&chain(*second)).is_empty()).collect();
    assert_eq!(seconds, [15]);
}
