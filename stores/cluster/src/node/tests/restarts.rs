//! Members leave while their replacements join, within milliseconds of each other. At the end the leader crashes.
//!
//! - No orderly exit is reported as a loss: not by `degraded`, in the status or in the log.
//! - No permit is lost in those exits.
//! - The crash is logged once, by the next leader.

use super::network::Network;
use super::rules::{key, limit};
use super::search::search;
use crate::call::{Operation, Reply};
use crate::warnings::{LEADS_AFTER_LOSS, Warnings};
use ratelimit_core::Decision;

const LIMIT: u32 = 99;
const ROUNDS: u32 = 8;

fn take(network: &mut Network, process: usize) -> Decision {
    let reply = network.await_reply(process, 0, Operation::Take { key: key("ada"), cost: 1 });
    let Reply::Decision(decision) = reply else { panic!("{reply:?}") };
    decision
}

fn leader(network: &Network) -> usize {
    network.alive().into_iter().find(|process| network.is_needed(*process)).unwrap()
}

fn wait_briefly(network: &mut Network) {
    let wait_ms = network.random.below(8);
    network.run_until(network.now_ms + wait_ms);
}

fn replace(network: &mut Network, process: usize) {
    if network.random.one_in(3) {
        network.start_knowing(process);
        wait_briefly(network);
        network.leave(process);
    } else {
        network.leave(process);
        wait_briefly(network);
        network.start_knowing(process);
    }
}

fn assert_no_loss_is_reported(network: &Network) {
    for (exited, process) in network.processes.iter().enumerate().filter(|(_, process)| !process.is_alive) {
        for member in network.alive() {
            assert!(!network.processes[member].node.expects(process.node.id), "{member} misses {exited}");
        }
    }
    for (at_ms, reply) in &network.replies {
        assert!(!matches!(reply, Reply::Decision(decision) if decision.degraded), "degraded at {at_ms}");
    }
}

fn simulate(seed: u64) {
    let warnings = Warnings::capture();
    let mut network = Network::new(seed, vec![limit(&format!("{LIMIT}/day"))]);
    network.max_skew_ms = 0;
    network.drains_links = true;
    network.slice_bytes = *network.random.pick(&[1, usize::MAX]);
    for _ in 0..3 + network.random.below(3) {
        network.start();
    }
    network.settle();
    for round in 1..=ROUNDS {
        let (leader, members) = (leader(&network), network.staying());
        let other = *network.random.pick(&members);
        assert_eq!(take(&mut network, other).remaining, LIMIT - round);
        replace(&mut network, leader);
        if other != leader {
            wait_briefly(&mut network);
            replace(&mut network, other);
        }
        network.settle();
        // The failure detectors have to drop the exited members first.
        network.run_until(network.now_ms + 200);
        assert_no_loss_is_reported(&network);
    }
    assert_eq!(warnings.count(LEADS_AFTER_LOSS), 0);

    network.crash(leader(&network));
    network.settle();
    let successor = leader(&network);
    assert!(take(&mut network, successor).degraded);
    assert_eq!(warnings.count(LEADS_AFTER_LOSS), 1);
}

#[test]
fn simulation_of_restarts_reports_a_crashed_leader_and_no_orderly_exit() {
    search(16, simulate);
}
