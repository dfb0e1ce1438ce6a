//! The swap store's detection of wrong clocks and lost writes, which the operator is warned about.

use crate::records::WrongClock;
use crate::sync::Lock;
use alloc::string::String;
use alloc::sync::Arc;

const KEY_AHEAD: &str = "has a key whose time is over a minute ahead, so it can stay denied; \
                         synchronize the clocks of all processes, then reset the key";
const LOST_WRITES: &str = "loses its writes, so the limit does not hold: load still returns the value that swap has \
                           replaced; check autocommit and the expiry, and call ready() at startup";
/// This many consecutive lost writes cause a warning. A single one can be an eviction, or a test that empties the table.
const MAX_LOST_WRITES: u32 = 8;

/// The evidence and the pending warning of one limit. The limit's views share them.
#[derive(Default)]
pub(super) struct Findings(Lock<State>);

#[derive(Default)]
struct State {
    warning: Option<&'static str>,
    /// The key of the last successful swap and the value that the swap replaced. The next load of that key clears this.
    replaced: Option<(Arc<str>, Option<String>)>,
    /// How many times in a row the load after a successful swap has returned the replaced value.
    lost_writes: u32,
}

impl Findings {
    /// Sets a warning if the record's time is more than a minute ahead of `now_ms`.
    pub(super) fn check_time(&self, record: &[u8], now_ms: u64) {
        if WrongClock::find(record, now_ms, now_ms).is_some() {
            self.0.lock().warning = Some(KEY_AHEAD);
        }
    }

    pub(super) fn swapped(&self, key: &Arc<str>, old: Option<String>) {
        self.0.lock().replaced = Some((Arc::clone(key), old));
    }

    /// Records a load. If the load has returned the value that the last swap replaced, that swap's write was lost.
    pub(super) fn loaded(&self, key: &str, value: Option<&str>) {
        let mut state = self.0.lock();
        let Some((_, old)) = state.replaced.take_if(|(swapped, _)| **swapped == *key) else { return };
        state.lost_writes = if old.as_deref() == value { state.lost_writes + 1 } else { 0 };
        if state.lost_writes == MAX_LOST_WRITES {
            state.lost_writes = 0;
            state.warning = Some(LOST_WRITES);
        }
    }

    pub(super) fn clear(&self) {
        *self.0.lock() = State::default();
    }

    pub(super) fn take_warning(&self) -> Option<&'static str> {
        self.0.lock().warning.take()
    }
}
