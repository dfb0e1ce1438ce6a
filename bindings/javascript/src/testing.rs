//! What `ratelimit-rs/testing` needs. In WebAssembly it is a file of its own.

use crate::clock;
use crate::engine::Engine;
use crate::failure::Result;
#[cfg(not(target_os = "unknown"))]
use napi_derive::napi;
use ratelimit_any::Handle;
use ratelimit_core::driver::Limit;
#[cfg(target_os = "unknown")]
use wasm_bindgen::prelude::wasm_bindgen;

#[cfg_attr(target_os = "unknown", wasm_bindgen)]
#[cfg_attr(not(target_os = "unknown"), napi)]
impl Engine {
    /// Returns the ID of a stand-in for a limiter: a disabled one, or else a view whose calls supply the time.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn stand_in(&self, limiter: u32, is_disabled: bool) -> Result<u32> {
        let (handle, clock) = (self.handle(limiter)?, clock::given());
        Ok(self.add(if is_disabled { handle.disabled(clock)? } else { handle.with_clock(clock)? }))
    }

    /// Clears the `memory://` limits that this thread has opened, and this engine's limiters without a store.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn clear_memory(&self, spares_own_clocks: bool) {
        for limiter in self.state().limiters.iter().filter_map(Handle::memory) {
            if !(spares_own_clocks && clock::is_given(limiter.clock())) {
                limiter.clear();
            }
        }
        self.stores().defaults.clear_memory(is_of_this_thread);
    }

    /// Clears the local fallbacks of the limits that this thread has opened in other stores.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn clear_fallbacks(&self) {
        self.stores().defaults.clear_fallbacks(is_of_this_thread);
    }
}

#[cfg_attr(target_os = "unknown", allow(unused_variables, reason = "a module has one thread"))]
fn is_of_this_thread(limit: &Limit) -> bool {
    cfg_select! {
        target_os = "unknown" => true,
        _ => crate::thread_limits::contains(limit),
    }
}
