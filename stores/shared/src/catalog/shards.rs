//! Collections without locks. A change copies only one of their shards.

use arc_swap::ArcSwapOption;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

pub(super) const SHARDS: usize = 256;

pub(super) fn shard_index(key: impl Hash) -> usize {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    usize::from(hasher.finish().to_le_bytes()[0]) % SHARDS
}

/// A set that only grows.
pub(super) struct StringSet([ArcSwapOption<BTreeSet<String>>; SHARDS]);

impl StringSet {
    pub(super) const fn new() -> StringSet {
        StringSet([const { ArcSwapOption::const_empty() }; SHARDS])
    }

    pub(super) fn contains(&self, text: &str) -> bool {
        self.0[shard_index(text)].load().as_ref().is_some_and(|texts| texts.contains(text))
    }

    /// Returns whether the string is new.
    pub(super) fn insert(&self, text: &str) -> bool {
        if self.contains(text) {
            return false;
        }
        let before = self.0[shard_index(text)].rcu(|texts| {
            let known = texts.iter().flat_map(|texts| texts.iter().cloned());
            Some(Arc::new(known.chain([text.to_owned()]).collect()))
        });
        before.is_none_or(|texts| !texts.contains(text))
    }
}
