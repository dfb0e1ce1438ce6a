//! Signals for the processes that a test has started.

use std::process::{Child, Command};
use std::time::Duration;

/// Sends a signal, such as STOP or CONT. On Linux, STOP returns only once the process has stopped.
pub fn signal(process: &Child, name: &str) {
    let sent = Command::new("kill").args(["-s", name, &process.id().to_string()]).status();
    assert!(sent.is_ok_and(|status| status.success()), "the signal {name} cannot be sent");
    // Its threads go on until one of them has handled the signal.
    let state = || std::fs::read_to_string(format!("/proc/{}/stat", process.id()));
    while name == "STOP" && state().is_ok_and(|state| !state.contains(") T ")) {
        std::thread::sleep(Duration::from_millis(1));
    }
}
