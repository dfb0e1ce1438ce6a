//! Signals for the processes that a test has started.

#![allow(clippy::panic, reason = "a failure here fails the test")]

use std::process::Child;
use std::time::Duration;

/// Sends STOP, CONT or KILL. On Linux, STOP returns only once the process has stopped.
pub fn signal(process: &Child, name: &str) {
    send(process, name);
    // Its threads go on until one of them has handled the signal.
    let state = || std::fs::read_to_string(format!("/proc/{}/stat", process.id()));
    while name == "STOP" && state().is_ok_and(|state| !state.contains(") T ")) {
        std::thread::sleep(Duration::from_millis(1));
    }
}

#[cfg(unix)]
fn send(process: &Child, name: &str) {
    use rustix::process::{Pid, Signal, kill_process};
    let signal = match name {
        "STOP" => Signal::STOP,
        "CONT" => Signal::CONT,
        "KILL" => Signal::KILL,
        _ => panic!("the signal is {name}, must be STOP, CONT or KILL"),
    };
    if let Err(error) = kill_process(Pid::from_child(process), signal) {
        panic!("the signal {name} cannot be sent: {error}");
    }
}

#[cfg(not(unix))]
fn send(_: &Child, name: &str) {
    panic!("the signal {name} needs Unix");
}
