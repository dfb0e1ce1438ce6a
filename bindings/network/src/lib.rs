//! What the bindings for C, Python and JavaScript share to reach stores behind a network: a runtime, and one connection
//! for each address.

use ratelimit_redis::Redis;
pub use ratelimit_shared::runtime;
use ratelimit_shared::{OpenError, PerProcess, Store};
use std::collections::HashMap;
use std::future::Future;
use std::sync::{Arc, Mutex, PoisonError};

static STORES: PerProcess<Mutex<HashMap<String, Redis>>> = PerProcess::new();

/// Runs a future to its end, and blocks this thread.
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    runtime().block_on(future)
}

/// Returns the store at an address such as `redis://host:6379/0`. Limiters with the same address use one connection.
///
/// # Errors
/// If the address is in no form that a store understands.
pub fn connect(url: &str) -> Result<Arc<dyn Store>, OpenError> {
    let stores = STORES.get(Mutex::default);
    let mut stores = stores.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(store) = stores.get(url) {
        return Ok(Arc::new(store.clone()));
    }
    let store = Redis::new(url)?;
    stores.insert(url.to_owned(), store.clone());
    Ok(Arc::new(store))
}
