//! How many permits the processes grant together. `docs/reference/cluster.md` has the table of guarantees.

use crate::proxy::Proxy;
use crate::worker::{Process, free_ports};
use std::io::{ErrorKind, Read};
use std::net::TcpStream;
use std::thread::sleep;
use std::time::Duration;

/// Starts processes one after the other. The first one decides.
fn start<const N: usize>() -> ([u16; N], Vec<Process>) {
    let ports = free_ports();
    let processes = ports.iter().map(|port| Process::start(*port, &ports));
    let mut processes: Vec<_> = processes.collect();
    until_connected(&mut processes);
    assert_eq!(processes.iter_mut().map(|process| process.ask("check 1/360d 1")).sum::<u64>(), 1);
    (ports, processes)
}

/// Waits until each process reaches all others. Discovery gives up on a slow peer, and both then lead for a while.
fn until_connected(processes: &mut [Process]) {
    let others = processes.len() as u64 - 1;
    processes.iter_mut().for_each(|process| process.until("connected", others..));
}

/// Has all processes make calls at the same time; returns how many were allowed.
fn check(processes: &mut [Process], calls: u64) -> u64 {
    processes.iter_mut().for_each(|process| process.tell(&format!("check 100/360d {calls}")));
    processes.iter_mut().map(Process::answer).sum()
}

#[test]
fn three_processes_grant_exactly_the_limit() {
    let ports: [u16; 3] = free_ports();
    let mut processes = ports.map(|port| Process::start(port, &ports));
    assert_eq!(check(&mut processes, 500), 100);
}

#[test]
fn callers_that_do_not_wait_give_their_permits_back() {
    let (_, mut processes) = start::<2>();
    processes.iter_mut().for_each(|process| assert_eq!(process.ask("drop 100/360d 50"), 0));
    processes.iter_mut().for_each(|process| process.until("left 100/360d", 99..));
    assert_eq!(check(&mut processes, 200), 100);
}

#[test]
fn processes_on_one_port_find_each_other() {
    let [port] = free_ports();
    let mut processes: Vec<_> = (0..3).map(|_| Process::start(port, &[port])).collect();
    assert_eq!(check(&mut processes, 500), 100);
    // Another one takes the port, so that a new process finds the cluster.
    processes.remove(0).leave();
    processes.push(Process::start(port, &[port]));
    assert_eq!(check(&mut processes, 500), 0);
}

#[test]
fn a_process_that_does_not_decide_can_be_killed() {
    let (_, mut processes) = start::<3>();
    assert_eq!(check(&mut processes, 20), 60);
    processes.remove(1).kill();
    assert_eq!(check(&mut processes, 100), 40);
}

#[test]
fn a_killed_leader_costs_the_permits_of_its_own_callers() {
    let (ports, mut processes) = start::<3>();
    assert_eq!(check(&mut processes, 20), 60);
    processes.remove(0).kill();
    assert_eq!(check(&mut processes, 100), 60, "the new leader knows the 40 permits of the others");
    processes.push(Process::start(ports[0], &ports));
    assert_eq!(check(&mut processes, 100), 0);
}

#[test]
fn a_paused_leader_costs_the_permits_of_its_own_callers() {
    let (_, mut processes) = start::<3>();
    assert_eq!(check(&mut processes, 20), 60);
    processes[0].signal("STOP");
    assert_eq!(check(&mut processes[1..], 100), 60);
    sleep(Duration::from_secs(1));
    processes[0].signal("CONT");
    assert_eq!(check(&mut processes, 100), 0);
}

#[test]
fn processes_restart_in_order_under_load_without_an_extra_permit() {
    let (ports, mut processes) = start::<3>();
    processes.iter_mut().for_each(|process| assert_eq!(process.ask("load 1000000/360d"), 0));
    let mut allowed = 0;
    for port in ports {
        let left = processes[0].ask("left 1000000/360d");
        processes[0].until("left 1000000/360d", ..left - 500);
        let mut old = processes.remove(0);
        assert_eq!(old.ask("leave"), 1, "it left without giving its counts to another process");
        allowed += old.ask("stop");
        drop(old);
        let mut new = Process::start(port, &ports);
        new.ask("load 1000000/360d");
        processes.push(new);
        // Otherwise, on a slow machine, the last old process can leave before a new one has joined.
        until_connected(&mut processes);
    }
    allowed += processes.iter_mut().map(|process| process.ask("stop")).sum::<u64>();
    assert!(allowed >= 500, "{allowed} permits: the load was too small");
    // `left` reports what would remain after one more permit.
    let left = 1_000_000 - allowed - 1;
    processes.iter_mut().for_each(|process| process.until("left 1000000/360d", left..=left));
}

#[test]
fn a_third_process_replaces_a_broken_link() {
    let ports: [u16; 3] = free_ports();
    // The first two reach the third one, and each other only through proxies.
    let proxies = [Proxy::to(ports[0]), Proxy::to(ports[1])];
    let announce = |number: usize| format!("127.0.0.1:{}", proxies[number].port);
    let mut processes = vec![
        Process::start_with(ports[0], &ports[2..], &[("CLUSTER_ANNOUNCE", &announce(0))]),
        Process::start_with(ports[1], &ports[2..], &[("CLUSTER_ANNOUNCE", &announce(1))]),
        Process::start(ports[2], &[]),
    ];
    until_connected(&mut processes);
    assert_eq!(check(&mut processes, 20), 60);
    proxies.iter().for_each(|proxy| proxy.cut(true));
    assert_eq!(check(&mut processes, 100), 40);
}

#[test]
fn two_sides_of_a_cut_network_grant_a_limit_each_and_then_agree() {
    let ports: [u16; 2] = free_ports();
    let proxies = ports.map(Proxy::to);
    let start = |this: usize, other: usize| {
        let announce = format!("127.0.0.1:{}", proxies[this].port);
        Process::start_with(ports[this], &[proxies[other].port], &[("CLUSTER_ANNOUNCE", &announce)])
    };
    let mut processes = vec![start(0, 1), start(1, 0)];
    until_connected(&mut processes);
    assert_eq!(check(&mut processes, 20), 40);
    proxies.iter().for_each(|proxy| proxy.cut(true));
    // The side of the leader still counts all 40 permits, the other one its own 20.
    assert_eq!(check(&mut processes, 200), 60 + 80);
    proxies.iter().for_each(|proxy| proxy.cut(false));
    until_connected(&mut processes);
    assert_eq!(check(&mut processes, 200), 0);
}

#[test]
fn strangers_stay_outside() {
    let ports: [u16; 4] = free_ports();
    let others =
        [("CLUSTER_SECRET", "another secret with its 32 bytes"), ("CLUSTER_SECRET", ""), ("CLUSTER_NAME", "other")];
    let mut processes = vec![Process::start(ports[0], &ports)];
    let others = others.iter().zip(&ports[1..]).map(|(setting, port)| Process::start_with(*port, &ports, &[*setting]));
    processes.extend(others);
    assert_eq!(check(&mut processes, 200), 4 * 100, "each of them is a cluster of its own");
}

#[test]
fn silent_strangers_do_not_keep_a_process_out() {
    let ports: [u16; 2] = free_ports();
    let mut processes = vec![Process::start(ports[0], &ports)];
    let strangers: Vec<_> = (0..200).map(|_| TcpStream::connect(("127.0.0.1", ports[0])).unwrap()).collect();
    processes.push(Process::start(ports[1], &ports));
    assert_eq!(check(&mut processes, 200), 100);
    for mut stranger in strangers {
        stranger.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        // Unlike `read`, it is not interrupted when this process is stopped and resumed.
        let ended = stranger.read_to_end(&mut Vec::new()).map_err(|error| error.kind());
        assert!(matches!(ended, Ok(0) | Err(ErrorKind::ConnectionReset)), "{ended:?}");
    }
}

#[test]
fn a_leader_leaves_with_many_keys() {
    let (_, mut processes) = start::<3>();
    // The handover sends about 1,500 keys a message, so each process's keys need several.
    assert_eq!((processes[0].ask("fill 3500"), processes[2].ask("fill 7000")), (3_500, 3_500));
    processes.remove(0).leave();
    assert_eq!(processes[0].ask("fill 7001"), 1);
}

#[test]
#[ignore = "slow"]
fn leaving_succeeds_only_when_a_paused_process_has_confirmed() {
    let (_, mut processes) = start::<3>();
    assert_eq!(check(&mut processes[..1], 70), 70);
    processes[2].signal("STOP");
    processes[0].signal("STOP");
    assert_eq!(processes[1].ask("leave 2500"), 0);
    processes[0].signal("CONT");
    processes[0].tell("leave 60000");
    sleep(Duration::from_secs(2));
    processes[2].signal("CONT");
    assert_eq!(processes[0].answer(), 1);
    assert_eq!(check(&mut processes[2..], 100), 30);
}

#[test]
fn the_last_process_does_not_wait_for_one_that_was_killed() {
    let (_, mut processes) = start::<2>();
    processes.remove(1).kill();
    processes.remove(0).leave();
}

#[test]
fn the_only_listed_process_is_found_before_it_decides_again() {
    let ports: [u16; 2] = free_ports();
    let mut processes = Vec::from(ports.map(|port| Process::start(port, &ports[..1])));
    until_connected(&mut processes);
    assert_eq!(check(&mut processes, 30), 60);
    processes.remove(0).leave();
    sleep(Duration::from_secs(2));
    assert_eq!(check(&mut [Process::start(ports[0], &ports[..1])], 100), 40);
}
