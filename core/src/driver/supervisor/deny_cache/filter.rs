//! Tells without a lock that a key has no block, so that checks in the file store stay fast.

use crate::sync::{AtomicU64, Once, Ordering};
use alloc::vec::Vec;

/// 8 kB. With 10,000 blocks, one key in seven is a false positive.
const WORDS: usize = 1_024;

/// One bit for each key's hash. It is changed only under the lock of the cache.
#[derive(Default)]
pub(super) struct Filter {
    /// 1 while any bit is set.
    is_used: AtomicU64,
    /// Allocated at the first block.
    words: Once<Vec<AtomicU64>>,
}

impl Filter {
    #[inline]
    pub(super) fn is_used(&self) -> bool {
        self.is_used.load(Ordering::Relaxed) != 0
    }

    pub(super) fn may_contain(&self, hash: u64) -> bool {
        let (word, bit) = position(hash);
        self.words.get().is_some_and(|words| words[word].load(Ordering::Relaxed) & bit != 0)
    }

    pub(super) fn insert(&self, hash: u64) {
        let (word, bit) = position(hash);
        self.words.get_or_init(|| (0..WORDS).map(|_| AtomicU64::new(0)).collect())[word]
            .fetch_or(bit, Ordering::Relaxed);
        self.is_used.store(1, Ordering::Relaxed);
    }

    /// Removes all other keys. A reader never misses one of these meanwhile.
    pub(super) fn keep_only(&self, hashes: impl Iterator<Item = u64>) {
        let Some(words) = self.words.get().filter(|_| self.is_used()) else { return };
        // On the heap, because the caller's stack may be small.
        let mut kept = alloc::vec![0; WORDS];
        hashes.map(position).for_each(|(word, bit)| kept[word] |= bit);
        words.iter().zip(&kept).for_each(|(word, kept)| word.store(*kept, Ordering::Relaxed));
        self.is_used.store(kept.iter().any(|word| *word != 0).into(), Ordering::Relaxed);
    }
}

fn position(hash: u64) -> (usize, u64) {
    let [low, high, bit, ..] = hash.to_le_bytes();
    (usize::from(u16::from_le_bytes([low, high])) % WORDS, 1 << (bit % 64))
}
