mod exits;

use super::{Arc, Hub, Input, NodeId, SocketAddr, State, lock};
use crate::net::frame::{Frame, Member, Relay, Relayed};
use ratelimit_core::ManualClock;

impl Hub {
    pub(crate) fn use_manual_clock(&self) -> ManualClock {
        let clock = ManualClock::new(0).unwrap();
        lock(&self.state).clock.replace_source(&clock);
        clock
    }
}

fn joining() -> (Hub, ManualClock, SocketAddr) {
    let hub = Hub::new(NodeId { started_ms: 1, random: 1 }, "test", true, 1, Arc::default());
    let (clock, address) = (hub.use_manual_clock(), "127.0.0.1:1".parse().unwrap());
    hub.configure(&[address]);
    (hub, clock, address)
}

#[test]
fn a_new_process_leads_only_after_a_round_without_a_pause() {
    let (hub, clock, address) = joining();
    // Its names take two seconds and a pause to resolve.
    assert!(hub.due().awaits_lookups);
    for _ in 0..5 {
        clock.advance(400).unwrap();
        hub.tick();
    }
    clock.advance(600).unwrap();
    hub.stop_awaiting_lookups();
    for pause_ms in [1_600, 2_300, 60_000] {
        let round = hub.due();
        assert_eq!(round.addresses, [address]);
        clock.advance(pause_ms).unwrap();
        hub.dialled(address, None, false);
        hub.searched(round.search.unwrap());
        assert_eq!(hub.view().leader, None);
    }
    hub.searched(hub.due().search.unwrap());
    assert_eq!(hub.view().leader, Some(hub.id));
}

#[test]
fn frequent_pauses_do_not_keep_a_process_from_leading() {
    let (hub, clock, _) = joining();
    hub.stop_awaiting_lookups();
    let leads = [400; 4].map(|running_ms| {
        let round = hub.due();
        clock.advance(running_ms).unwrap();
        hub.tick();
        clock.advance(1_100).unwrap();
        hub.searched(round.search.unwrap());
        hub.view().leader.is_some()
    });
    assert_eq!(leads, [false, false, false, true]);
}

#[test]
fn a_leaving_process_awaits_no_lookup() {
    let (hub, ..) = joining();
    assert!(hub.due().awaits_lookups);
    hub.leave();
    assert!(!hub.due().awaits_lookups);
}

#[test]
fn only_a_loopback_port_in_a_local_cluster_proves_an_exit() {
    let id = NodeId { started_ms: 1, random: 1 };
    for (is_local, address, is_proof) in [
        (true, "127.0.0.1:1", true),
        (true, "[::1]:1", true),
        (true, "[::ffff:127.0.0.1]:1", true),
        (true, "192.0.2.1:1", false),
        (false, "127.0.0.6:1", false),
    ] {
        let input = State::new(id, "test", is_local, 1, Arc::default()).ended_at(id, address.parse().unwrap());
        assert_eq!(matches!(input, Input::EndedLocally(_)), is_proof, "{address}");
    }
}

#[test]
fn after_any_frame_a_process_with_a_closed_port_is_reported_as_lost() {
    let [me, neighbour, other] = [1, 2, 3].map(|number| NodeId { started_ms: number, random: number });
    let relayed = Frame::Relay(Relay { from: other, to: me, content: Relayed::Open { mine: 1, yours: 0 } });
    for (sender, frame, is_reported) in [
        (neighbour, Frame::Member(Vec::new()), false),
        (other, Frame::Member(Vec::new()), true),
        (other, Frame::Links(Vec::new()), true),
        (neighbour, relayed, true),
    ] {
        let (hub, _, address) = joining();
        hub.enter(|state, now| {
            state.learn(other, address, now);
            let events = state.members.found(Member { id: other, renewed: 0 }, false, now.mono_ms);
            state.events(events, now);
            state.received(sender, frame.clone(), now);
        });
        hub.dialled(address, None, true);
        assert_eq!(hub.view().listeners[0].is_expected, is_reported, "{frame:?}");
    }
}
