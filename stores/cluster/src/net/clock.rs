//! The time of a step, and detection of process pauses.

use crate::node::Now;
use ratelimit_shared::wall_clock_ms;
use std::time::{Duration, Instant};

/// After a pause of this length, everything that this process knows about its peers may be stale.
const PAUSE_MS: u64 = 500;

#[derive(Debug)]
pub(crate) struct Clock {
    start: Instant,
    last: Now,
    /// How long the machine was suspended. The system's monotonic clock stops meanwhile.
    slept_ms: u64,
}

impl Clock {
    pub(crate) fn start() -> Clock {
        Clock { start: Instant::now(), last: Now { unix_ms: wall_clock_ms(), mono_ms: 0 }, slept_ms: 0 }
    }

    /// Returns the time, and how long the process was paused since the last reading, if it was.
    pub(crate) fn read(&mut self) -> (Now, Option<u64>) {
        self.advance(wall_clock_ms(), ms(self.start.elapsed()))
    }

    /// Returns the monotonic time of the last reading.
    pub(crate) fn last_ms(&self) -> u64 {
        self.last.mono_ms
    }

    fn advance(&mut self, unix_ms: u64, awake_ms: u64) -> (Now, Option<u64>) {
        let mut now = Now { unix_ms, mono_ms: awake_ms + self.slept_ms };
        let ran_ms = now.mono_ms - self.last.mono_ms;
        // A user who sets the clock forward causes a pause too, which does no harm.
        let slept_ms = unix_ms.saturating_sub(self.last.unix_ms).saturating_sub(ran_ms);
        if slept_ms >= PAUSE_MS {
            self.slept_ms += slept_ms;
            now.mono_ms += slept_ms;
        }
        let pause_ms = now.mono_ms - self.last.mono_ms;
        self.last = now;
        (now, (pause_ms >= PAUSE_MS).then_some(pause_ms))
    }
}

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::Clock;

    #[test]
    fn a_stopped_process_and_a_machine_that_slept_were_paused() {
        let mut clock = Clock::start();
        clock.last.unix_ms = 1_000_000;
        let mut read = |unix_ms, awake_ms| {
            let (now, pause_ms) = clock.advance(unix_ms, awake_ms);
            (now.mono_ms, pause_ms)
        };
        assert_eq!(read(1_000_499, 499), (499, None));
        assert_eq!(read(1_002_499, 2_499), (2_499, Some(2_000)), "it was stopped");
        assert_eq!(read(1_062_599, 2_599), (62_599, Some(60_100)), "the machine slept");
        assert_eq!(read(1_062_699, 2_699), (62_699, None));
        assert_eq!(read(900_000, 2_799), (62_799, None), "the clock was set back");
    }
}
