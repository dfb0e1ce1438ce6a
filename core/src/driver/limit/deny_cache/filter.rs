//! A Bloom filter of the blocked keys. Readers take no lock, so checks of other keys in the file store stay fast.

use crate::sync::{AtomicU64, Once, Ordering};
use alloc::vec::Vec;

/// The filter takes 8 kB. With 10,000 blocks, one key in seven is a false positive.
const WORDS: usize = 1_024;

/// A bit set in which each key's hash selects one bit. Writers must hold the lock of the deny cache.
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

    /// Rebuilds the filter from `hashes`. Each word is replaced in one step, so a concurrent reader never misses a kept key.
    pub(super) fn keep_only(&self, hashes: impl Iterator<Item = u64>) {
        let Some(words) = self.words.get() else { return };
        if !self.is_used() {
            return;
        }
        // The buffer is on the heap, because the caller's stack may be small.
        let mut kept = alloc::vec![0; WORDS];
        hashes.map(position).for_each(|(word, bit)| kept[word] |= bit);
        words.iter().zip(&kept).for_each(|(word, kept)| word.store(*kept, Ordering::Relaxed));
        self.is_used.store(kept.iter().any(|word| *word != 0).into(), Ordering::Relaxed);
    }
}

/// Returns the index of a hash's word, and the mask of its bit.
fn position(hash: u64) -> (usize, u64) {
    let [low, high, bit, ..] = hash.to_le_bytes();
    (usize::from(u16::from_le_bytes([low, high])) % WORDS, 1 << (bit % 64))
}
