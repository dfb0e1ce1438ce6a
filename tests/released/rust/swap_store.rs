//! `SwapStore`, from `ratelimit_any` and `ratelimit_shared`.

use crate::is_shared;
use ratelimit_any::{Options, Store, SwapStore};
use std::sync::Arc;

#[test]
fn a_swap_store_is_made_of_two_functions() {
    async fn load(_key: String) -> Result<Option<String>, std::io::Error> {
        Ok(None)
    }
    async fn swap(_key: String, _old: Option<String>, _new: String, _expires_at_ms: i64) -> Result<bool, String> {
        Ok(true)
    }
    fn load_blocking(_key: &str) -> Result<Option<String>, String> {
        Ok(None)
    }
    fn swap_blocking(_key: &str, _old: Option<&str>, _new: &str, _expires_at_ms: i64) -> std::io::Result<bool> {
        Ok(true)
    }
    let _: fn(SwapStore, u16) -> ratelimit_shared::SwapStore = SwapStore::max_concurrency;
    is_shared::<SwapStore>();

    for store in [SwapStore::new(load, swap), SwapStore::blocking(load_blocking, swap_blocking)] {
        let store: Arc<dyn Store> = Arc::new(store.clone().max_concurrency(4));
        let options = Options::new().name("counted").store(Arc::clone(&store));
        let limiter = Options::new().name("login").store(store).open_str("sliding 5/minute").unwrap();
        // A busy machine can miss the default deadline.
        let limiter = options.deadline(std::time::Duration::from_secs(60)).open(limiter.policies()).unwrap();
        assert_eq!(limiter.check("ada").wait().remaining, 4);
    }
}

const _: fn(&SwapStore) -> &dyn std::fmt::Debug = |store| store;
