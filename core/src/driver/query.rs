//! What the driver sends to a backend.

use crate::operation::Operation;

/// One request to a store. Unlike [`Operation`] it is not released, so it can get new variants.
#[derive(Clone, Copy, Debug)]
pub enum Query<K> {
    Apply(Operation<K>),
    /// Reads a key's usage of the policy at an index. It stores nothing, and must work for a limit of 0 and for an unknown
    /// key in a full store.
    ///
    /// The reply is an allowed decision with `policy`, `limit`, `remaining`, `reset_after_ms` and `blocked` as in
    /// [`Usage`](crate::Usage), and `used` as its `cost`.
    Usage {
        key: K,
        policy: u8,
    },
}

impl<K> Query<K> {
    /// Returns the operation whose rules it follows in the driver.
    #[inline]
    pub fn operation(self) -> Operation<K> {
        match self {
            Query::Apply(operation) => operation,
            Query::Usage { key, .. } => Operation::Remaining(key),
        }
    }

    /// Returns the same query with its key in another form.
    pub fn map<'a, T>(&'a self, convert: impl FnOnce(&'a K) -> T) -> Query<T> {
        match self {
            Query::Apply(operation) => Query::Apply(operation.map(convert)),
            Query::Usage { key, policy } => Query::Usage { key: convert(key), policy: *policy },
        }
    }
}
