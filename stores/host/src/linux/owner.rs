//! Detects a lock whose owner has died. The kernel releases such a lock, but qemu-user has no robust futexes.

use ratelimit_core::driver::Failure;
use ratelimit_shared::uncancellable;
use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};
use std::fs;

/// Returns whether a thread has exited. All users of a file are in one PID namespace, so its ID means the same here.
pub(crate) fn has_exited(thread: u32) -> bool {
    let Some(id) = Pid::from_raw(thread.cast_signed()) else { return false };
    // A process that its parent has not reaped still accepts signals. Its state follows its name in parentheses.
    let is_zombie = |stat: Vec<u8>| {
        stat.rsplit(|byte| *byte == b')').next().is_some_and(|after_name| after_name.starts_with(b" Z"))
    };
    // A missing entry in /proc would prove nothing, because `hidepid` hides the processes of other users.
    test_kill_process(id) == Err(Errno::SRCH)
        || uncancellable(|| fs::read(format!("/proc/{thread}/stat"))).is_ok_and(is_zombie)
}

#[cold]
pub(crate) fn stuck() -> Failure {
    Failure::Stuck(
        "a process died while it held the lock, and the system did not release it, as happens under qemu-user; \
         stop all processes that use this limit, then start them again; \
         to prevent it, run without emulation or use redis://"
            .into(),
    )
}
