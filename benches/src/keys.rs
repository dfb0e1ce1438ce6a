//! Keys of one length, one after the other in memory.

use rand::SeedableRng;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;

const LENGTH: usize = 40;
const SEED: u64 = 7;

/// Keys in the order of their calls. Each list is a copy of its own, as a service reads keys from requests: not the
/// memory of the keys that a limiter has borrowed.
#[derive(Clone, Copy)]
pub(crate) struct Keys(&'static str);

pub(crate) fn key(number: u32) -> String {
    format!("tenant-7:user:{number:026}")
}

impl Keys {
    /// Creates each key from 0 to `count` once.
    pub(crate) fn new(count: u32) -> Keys {
        Keys((0..count).map(key).collect::<String>().leak())
    }

    /// Creates the same keys in random order.
    pub(crate) fn shuffled(count: u32) -> Keys {
        Keys::shuffled_by(count, SEED)
    }

    pub(crate) fn shuffled_by(count: u32, seed: u64) -> Keys {
        let mut numbers: Vec<u32> = (0..count).collect();
        numbers.shuffle(&mut SmallRng::seed_from_u64(seed));
        Keys(numbers.into_iter().map(key).collect::<String>().leak())
    }

    /// Starts again after the last key.
    #[inline]
    pub(crate) fn get(self, at: usize) -> &'static str {
        &self.0[at * LENGTH % self.0.len()..][..LENGTH]
    }

    #[inline]
    pub(crate) fn each(self, mut run: impl FnMut(&'static str)) {
        let mut rest = self.0;
        while let Some((key, others)) = rest.split_at_checked(LENGTH) {
            run(key);
            rest = others;
        }
    }
}
