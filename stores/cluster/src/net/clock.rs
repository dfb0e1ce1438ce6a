//! The time of a step, and detection of process pauses.

use crate::node::{Now, PAUSE_MS};
use ratelimit_shared::wall_clock_ms;

#[derive(Debug)]
pub(crate) struct Clock {
    /// Unlike `Instant` it keeps running while the machine is suspended. Setting the wall clock does not move it.
    monotonic: ratelimit_core::Clock,
    start_ms: u64,
    last_ms: u64,
}

impl Clock {
    pub(crate) fn start() -> Clock {
        let monotonic = ratelimit_core::Clock::system();
        Clock { start_ms: monotonic.now_ms(), monotonic, last_ms: 0 }
    }

    /// Returns the time, and how long the process was paused since the last reading, if it was.
    pub(crate) fn read(&mut self) -> (Now, Option<u64>) {
        let elapsed_ms = self.monotonic.now_ms().saturating_sub(self.start_ms + self.last_ms);
        self.last_ms += elapsed_ms;
        (Now { unix_ms: wall_clock_ms(), mono_ms: self.last_ms }, (elapsed_ms >= PAUSE_MS).then_some(elapsed_ms))
    }

    /// Continues with a clock that is at 0.
    #[cfg(test)]
    pub(crate) fn replace_source(&mut self, manual: &ratelimit_core::ManualClock) {
        manual.advance(self.last_ms).unwrap();
        self.monotonic = manual.clone().into();
        self.start_ms = 0;
    }

    /// Returns the monotonic time of the last reading.
    pub(crate) fn last_ms(&self) -> u64 {
        self.last_ms
    }
}

#[cfg(test)]
mod tests {
    use super::Clock;
    use ratelimit_core::ManualClock;

    #[test]
    fn half_a_second_between_two_readings_is_a_pause() {
        let manual = ManualClock::new(7_000).unwrap();
        let mut clock = Clock { monotonic: manual.clone().into(), start_ms: 7_000, last_ms: 0 };
        let readings = [499, 500, 1].map(|ms| {
            manual.advance(ms).unwrap();
            let (now, pause_ms) = clock.read();
            (now.mono_ms, pause_ms)
        });
        assert_eq!(readings, [(499, None), (999, Some(500)), (1_000, None)]);
    }
}
