//! Requests that are read together and then checked against each limit in turn.

/// The target batch size, small enough to fit in the CPU cache.
const BATCH_SIZE: usize = 512;

/// One request, and where it is in the logs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    key_end: usize,
    /// The number of its key.
    pub(crate) identity: usize,
    pub(crate) time_ms: u64,
    pub(crate) cost: u32,
    pub(crate) place: Place,
}

/// A line of one of the logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    /// The index of the log.
    pub(crate) log: usize,
    /// The number of the line, from 1.
    pub(crate) line: u64,
}

/// Some requests with their keys.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    keys: Vec<u8>,
    requests: Vec<Request>,
}

impl Batch {
    /// Returns whether there are enough requests.
    pub(crate) fn is_full(&self) -> bool {
        self.requests.len() >= BATCH_SIZE
    }

    /// Adds a request.
    pub(crate) fn push(&mut self, key: &[u8], identity: usize, time_ms: u64, cost: u32, place: Place) {
        self.keys.extend_from_slice(key);
        self.requests.push(Request { key_end: self.keys.len(), identity, time_ms, cost, place });
    }

    /// Iterates over the keys and the requests in their order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&[u8], &Request)> {
        let mut start = 0;
        self.requests.iter().map(move |request| {
            let key = &self.keys[start..request.key_end];
            start = request.key_end;
            (key, request)
        })
    }

    pub(crate) fn clear(&mut self) {
        self.keys.clear();
        self.requests.clear();
    }
}
