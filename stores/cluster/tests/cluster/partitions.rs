//! What broken links cost, and what the operator sees of them.

use crate::proxy::Proxy;
use crate::worker::{Process, free_ports};

/// Starts processes in which each lists the earlier ones, through one proxy per link. The first one leads.
///
/// Nothing listens at the addresses that they announce, so the proxies carry all connections.
fn linked<const N: usize>() -> (Vec<Process>, Vec<Vec<Proxy>>) {
    let (mut processes, mut links, mut ports) = (Vec::<Process>::new(), Vec::new(), Vec::new());
    for number in 0..N {
        let proxies: Vec<_> = ports.iter().copied().map(Proxy::to).collect();
        let listed: Vec<_> = proxies.iter().map(|proxy| proxy.port).collect();
        let announce = format!("127.0.0.1:{}", Proxy::dead_end().port);
        let [port] = free_ports();
        processes.push(Process::start_with(port, &listed, &[("CLUSTER_ANNOUNCE", &announce)]));
        processes.iter_mut().for_each(|process| process.until("connected", number as u64..));
        processes[number].until("missing", ..1);
        ports.push(port);
        links.push(proxies);
    }
    processes[0].until("leads", 1..);
    (processes, links)
}

#[test]
#[ignore = "burst"]
fn a_silent_link_to_the_leader_adds_no_permits_with_default_options() {
    let (mut processes, links) = linked::<3>();
    assert_eq!(processes[1].ask("check 100/360d 100"), 100);
    assert_eq!(processes[2].ask("check 100/360d 1"), 0);
    links[2][0].cut(true);
    assert_eq!(processes[2].ask("burst 100/360d 300"), 0);
    assert_eq!((processes[2].ask("connected"), processes[2].ask("missing")), (2, 0));
}

#[test]
#[ignore = "burst"]
fn two_silent_links_add_no_permits_while_one_member_reaches_all() {
    // The oldest neighbour cannot relay: it is cut off from the caller, or from the leader.
    for (later, earlier) in [(3, 1), (1, 0)] {
        let (mut processes, links) = linked::<4>();
        assert_eq!(processes[2].ask("check 100/360d 100"), 100);
        assert_eq!(processes[3].ask("check 100/360d 1"), 0);
        links[3][0].cut(true);
        links[later][earlier].cut(true);
        assert_eq!(processes[3].ask("burst 100/360d 300"), 0, "without the link from {later} to {earlier}");
    }
}

#[test]
fn both_sides_report_a_partition_and_its_end() {
    let (mut processes, links) = linked::<2>();
    links[1][0].cut(true);
    for process in &mut processes {
        process.until("logged was lost without leaving", 1..);
        process.until("leads", 1..);
        assert_eq!((process.ask("connected"), process.ask("missing")), (0, 1));
    }
    links[1][0].cut(false);
    for process in &mut processes {
        process.until("logged is reachable again", 1..);
        process.until("missing", ..1);
    }
    processes[1].until("leads", ..1);
}

#[test]
#[ignore = "slow"]
fn a_listed_member_that_never_connects_is_reported_and_one_that_left_is_not_lost() {
    let ([first, second], never) = (free_ports(), Proxy::dead_end());
    let mut stays = Process::start(first, &[first, never.port]);
    stays.until("leads", 1..);
    let mut leaves = Process::start(second, &[first]);
    leaves.until("connected", 1..);
    leaves.until("check 100/360d 1", 1..);
    leaves.leave();
    stays.until(&format!("logged 127.0.0.1:{} has not been reached for 10 s", never.port), 1..);
    assert_eq!((stays.ask("missing"), stays.ask("logged lost without"), stays.ask("logged secret")), (1, 0, 0));
}

#[test]
fn a_replacement_on_another_port_restores_connected_but_not_missing() {
    let [port] = free_ports();
    // The freed port is redialled, and a process of another test may get it. The name keeps that one out.
    let start = |listen| Process::start_with(listen, &[port], &[("CLUSTER_NAME", "replacement")]);
    let mut stays = start(port);
    let mut killed = start(0);
    killed.until("connected", 1..);
    killed.until("check 100/360d 1", 1..);
    killed.kill();
    stays.until("missing", 1..);
    let mut replacement = start(0);
    replacement.until("check 100/360d 1", 1..);
    stays.until("connected", 1..=1);
    stays.until("missing", 1..=1);
}

#[test]
fn a_merge_keeps_the_counters_of_a_member_that_left_the_younger_side() {
    let (mut processes, links) = linked::<3>();
    let cut = |is_cut| [1, 2].map(|younger| links[younger][0].cut(is_cut));
    cut(true);
    processes[1].until("leads", 1..);
    processes[2].until("check 7/360d 1", 1..);
    processes.remove(2).leave();
    processes[1].until("connected", ..1);
    processes[1].until("left 7/360d", 5..=5);
    processes[0].until("left 7/360d", 6..=6);
    cut(false);
    processes[0].until("left 7/360d", 5..=5);
}

#[test]
#[ignore = "slow"]
fn the_end_of_a_chain_reports_that_it_does_not_reach_the_leader() {
    let (mut processes, links) = linked::<4>();
    [(2, 0), (3, 0), (3, 1)].into_iter().for_each(|(later, earlier)| links[later][earlier].cut(true));
    processes[3].until("logged neither directly nor through one other member", 1..);
}
