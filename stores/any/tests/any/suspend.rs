//! Timers stop while the machine is suspended, so a long wait must read the clock again within a minute.

use ratelimit_any::Options;
use ratelimit_core::AsKey;
use ratelimit_core::driver::Step;
use std::task::Waker;
use std::time::Duration;

#[test]
fn a_call_behind_a_reservation_sleeps_for_at_most_a_minute() {
    for timeout in [None, Some(Duration::from_secs(1_800))] {
        let jobs = Options::new().open_concurrency(1, Some(3_600_000)).unwrap();
        assert!(jobs.reserve("ada", "run-1").wait().unwrap().is_allowed());
        let mut call = jobs.start_acquire("ada".as_key(), timeout);
        assert!(matches!(call.poll(Waker::noop()), Step::Sleep(Some(60_000))));
    }
}
