//! Assigns each distinct key an index, in order of first appearance.

use foldhash::fast::RandomState;
use indexmap::IndexMap;

/// The distinct keys, and the number of requests of each. Only this part of a replay grows with the logs.
#[derive(Debug, Default)]
pub(crate) struct Identities {
    requests: IndexMap<Box<[u8]>, u64, RandomState>,
}

impl Identities {
    /// Counts a request of a key, and returns the key's number.
    pub(crate) fn count(&mut self, key: &[u8]) -> usize {
        if let Some((number, _, requests)) = self.requests.get_full_mut(key) {
            *requests += 1;
            return number;
        }
        self.requests.insert_full(key.into(), 1).0
    }

    /// Counts a request whose key needs normalizing, and returns the key's index. `normalize` is skipped for input that
    /// is already a known key, because normalization is idempotent.
    pub(crate) fn count_text(&mut self, text: &[u8], normalize: impl FnOnce(&mut Vec<u8>)) -> usize {
        if let Some((number, _, requests)) = self.requests.get_full_mut(text) {
            *requests += 1;
            return number;
        }
        let mut key = Vec::new();
        normalize(&mut key);
        self.count(&key)
    }

    /// Returns the number of keys.
    pub(crate) fn len(&self) -> usize {
        self.requests.len()
    }

    /// Returns the key with this number, and its requests.
    pub(crate) fn get(&self, number: usize) -> (&[u8], u64) {
        self.requests.get_index(number).map_or((&[], 0), |(key, requests)| (key, *requests))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_keeps_the_number_of_its_first_request() {
        let mut identities = Identities::default();
        assert_eq!(["b", "a", "b", "", "b"].map(|key| identities.count(key.as_bytes())), [0, 1, 0, 2, 0]);
        assert_eq!(identities.len(), 3);
        assert_eq!(identities.get(0), (&b"b"[..], 3));
        assert_eq!(identities.get(2), (&b""[..], 1));
        assert_eq!(identities.count_text(b"B", |key| key.push(b'b')), 0);
        assert_eq!(identities.count_text(b"b", |_| panic!("a known key is not normalized")), 0);
    }
}
