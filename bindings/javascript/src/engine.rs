//! The state of one loaded copy of the package, and the methods that concern a limiter as a whole.

use crate::calls::Work;
use crate::failure::{Failure, Result};
use crate::mailbox::Mailbox;
use crate::number::{self, time, to_f64, whole};
use crate::registry::Registry;
use crate::stores::Stores;
use crate::{clock, policy};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::any::Any;
use core::cell::{RefCell, RefMut};
use core::fmt;
use core::task::Waker;
#[cfg(not(target_os = "unknown"))]
use napi_derive::napi;
use ratelimit_any::Handle;
#[cfg(not(target_os = "unknown"))]
use ratelimit_any::Turn;
use ratelimit_core::driver::{stack_text, store_only, warn_of_small_buckets, warn_when_full};
use ratelimit_core::http::{ByIp, Terms};
use ratelimit_core::{Config, Field, Limiter, Policy};
#[cfg(target_os = "unknown")]
use wasm_bindgen::prelude::wasm_bindgen;

/// The byte buffer type that each binding generator passes to JavaScript.
#[cfg(not(target_os = "unknown"))]
pub(crate) type Bytes = napi::bindgen_prelude::Buffer;
#[cfg(target_os = "unknown")]
pub(crate) type Bytes = Box<[u8]>;

/// The objects that JavaScript refers to by ID.
#[derive(Default)]
pub struct State {
    /// Declared first, so that calls are dropped before their limiters.
    pub(crate) calls: Registry<(Work, Waker)>,
    pub(crate) concurrency: Option<Rc<dyn Any>>,
    pub(crate) limiters: Registry<Handle>,
    pub(crate) clients: Registry<Box<ByIp>>,
    pub(crate) terms: Registry<Box<Terms>>,
    pub(crate) stores: Option<Rc<Stores>>,
    pub(crate) mailbox: Arc<Mailbox>,
    /// Has the event loop drop a turn when it ends.
    #[cfg(not(target_os = "unknown"))]
    pub(crate) at_end_of_turn: Option<Box<dyn Fn(Turn)>>,
    /// Why the last hot call failed.
    pub(crate) failure: Option<Failure>,
}

/// The object through which JavaScript calls Rust, one per loaded copy of the package.
///
/// Policies are passed as arrays of numbers. A time of NaN means the limiter's own clock.
#[cfg_attr(target_os = "unknown", wasm_bindgen)]
#[cfg_attr(not(target_os = "unknown"), napi)]
#[derive(Clone, Debug, Default)]
pub struct Engine {
    state: Rc<RefCell<State>>,
}

#[cfg_attr(target_os = "unknown", wasm_bindgen)]
#[cfg_attr(not(target_os = "unknown"), napi)]
impl Engine {
    /// Creates an engine with no limiters.
    #[cfg_attr(target_os = "unknown", wasm_bindgen(constructor))]
    #[cfg_attr(not(target_os = "unknown"), napi(constructor))]
    pub fn new() -> Engine {
        Engine::default()
    }

    /// Throws the error of the last hot call, if it failed.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn raise(&self) -> Result<()> {
        self.state().failure.take().map_or(Ok(()), Err)
    }

    /// Throws the core's error for a value that is not an integer, or is out of range.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn invalid(&self, field: String, value: String, is_integer: bool) -> Result<()> {
        Err(number::invalid_value(&field, &value, is_integer))
    }

    /// Reads the system clock.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn now(&self) -> f64 {
        to_f64(clock::system().now_ms())
    }

    /// Parses a policy string.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn parse(&self, text: String) -> Result<Vec<f64>> {
        Ok(policy::numbers(&Policy::parse_stack(&text)?))
    }

    /// Creates an in-memory limiter and returns its ID. With `has_clock`, each call supplies the time.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn in_memory(
        &self,
        policies: &[f64],
        max_identities: Option<f64>,
        max_waiters: Option<u32>,
        lockout_ms: Option<f64>,
        has_clock: bool,
    ) -> Result<u32> {
        let clock = if has_clock { clock::given() } else { clock::system() };
        let mut config = Config::with_clock(policy::read(policies)?, clock);
        if let Some(most) = max_identities {
            config.max_identities = whole(Field::MaxIdentities, most)?;
        }
        config.max_waiters = max_waiters.unwrap_or(config.max_waiters);
        config.lockout_ms = lockout_ms.map(number::unsigned);
        let (limiter, mailbox) = (Limiter::from_config(config)?, self.mailbox());
        warn_of_small_buckets(limiter.policies(), &|text| mailbox.warn(text));
        warn_when_full(&limiter, move |text| mailbox.warn(text));
        Ok(self.add(Arc::new(limiter).into()))
    }

    /// Returns the warnings since the last call. With `is_for_console`, an outage is reported once for each store.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn warnings(&self, is_for_console: bool) -> Vec<String> {
        let warnings = self.mailbox().take_warnings();
        match &self.state().stores {
            Some(stores) if is_for_console => store_only(|| stores.log_lines(warnings)),
            _ => warnings,
        }
    }

    /// Creates a view of a limiter and returns its ID.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn with_limits(&self, limiter: u32, policies: &[f64]) -> Result<u32> {
        Ok(self.add(self.handle(limiter)?.with_policies(&policy::read(policies)?)?))
    }

    /// Removes a limiter or a view.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn free_limiter(&self, limiter: u32) {
        self.state().limiters.remove(limiter);
    }

    /// Returns the policies of a limiter.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn policies(&self, limiter: u32) -> Result<Vec<f64>> {
        Ok(policy::numbers(self.handle(limiter)?.policies()))
    }

    /// Returns the policy string of a limiter.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn policies_text(&self, limiter: u32) -> Result<String> {
        Ok(stack_text(self.handle(limiter)?.policies()))
    }

    /// Returns whether a limiter uses a store, including the file store.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn has_store(&self, limiter: u32) -> Result<bool> {
        Ok(self.handle(limiter)?.memory().is_none())
    }

    /// Returns the key cap of an in-memory limiter or a file store, and infinity for other stores.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn max_identities(&self, limiter: u32) -> Result<f64> {
        Ok(self.handle(limiter)?.capabilities().max_identities().map_or(f64::INFINITY, to_f64))
    }

    /// Returns the number of decisions of each kind, followed by those made while the store was busy and had failed.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn stats(&self, limiter: u32) -> Result<Vec<f64>> {
        let stats = self.handle(limiter)?.stats();
        let counts = [stats.allowed, stats.denied, stats.saturated, stats.exceeds_limit, stats.busy, stats.failed];
        Ok(counts.map(to_f64).into())
    }

    /// Fails the calls that wait for a limiter's permits.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn close(&self, limiter: u32) -> Result<()> {
        self.handle(limiter).map(|handle| handle.close())
    }

    /// Returns a snapshot of an in-memory limiter.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn save(&self, limiter: u32, now_ms: f64) -> Result<Bytes> {
        clock::at(time(now_ms)?, || Ok(savable(&self.handle(limiter)?)?.save().into()))
    }

    /// Loads a snapshot into an in-memory limiter. Returns the number of keys, and the number of changed policies.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn restore(&self, limiter: u32, bytes: &[u8], now_ms: f64) -> Result<Vec<f64>> {
        let handle = self.handle(limiter)?;
        let now_ms = time(now_ms)?.unwrap_or_else(|| clock::system().now_ms());
        let restored = savable(&handle)?.restore_at(bytes, now_ms)?;
        Ok([to_f64(restored.keys), to_f64(restored.changed_policies as u64)].into())
    }
}

impl Engine {
    /// Returns the state, for a hot call.
    #[inline(always)]
    pub fn state(&self) -> RefMut<'_, State> {
        self.state.borrow_mut()
    }

    /// Returns the limiter with this ID.
    pub fn handle(&self, limiter: u32) -> Result<Handle> {
        self.state().limiters.get(limiter).cloned()
    }

    /// Registers a limiter and returns its ID.
    pub fn add(&self, handle: Handle) -> u32 {
        self.state().limiters.add(|_| handle)
    }

    /// Returns how many limiters there are.
    pub fn limiters(&self) -> usize {
        self.state().limiters.len()
    }

    /// Sets the function that has the event loop drop a turn when it ends, which sends its last batches of checks.
    #[cfg(not(target_os = "unknown"))]
    pub fn set_end_of_turn(&self, schedule: impl Fn(Turn) + 'static) {
        self.state().at_end_of_turn = Some(Box::new(schedule));
    }

    /// Returns the mailbox.
    pub fn mailbox(&self) -> Arc<Mailbox> {
        Arc::clone(&self.state().mailbox)
    }
}

fn savable(handle: &Handle) -> Result<&Limiter> {
    let message = "a limiter with a path keeps its counts in that folder, so it cannot be saved or restored";
    handle.memory().ok_or_else(|| Failure::new("unsupported", "", message))
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("State")
    }
}
