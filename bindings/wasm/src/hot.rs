//! The hot calls. JavaScript writes a key to a buffer and numbers to the slots, both in the module's memory. Each call takes
//! the length of the key.
#![allow(unsafe_code, reason = "JavaScript writes to this memory between calls")]
#![allow(unreachable_pub, reason = "reached from JavaScript")]

extern crate alloc;

use alloc::vec::Vec;
use core::cell::UnsafeCell;
use ratelimit_javascript::{Engine, Result, SLOTS, Slots, State, hot, unpack};
use wasm_bindgen::prelude::wasm_bindgen;

#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}

struct Data {
    engine: Option<Engine>,
    slots: Slots,
    bytes: Vec<u8>,
}

struct OneThread(UnsafeCell<Data>);

// SAFETY: a module without the feature for threads has one thread.
unsafe impl Sync for OneThread {}

static DATA: OneThread = OneThread(UnsafeCell::new(Data { engine: None, slots: [0.0; SLOTS], bytes: Vec::new() }));

#[inline(always)]
fn with<R>(run: impl FnOnce(&mut Data) -> R) -> R {
    // SAFETY: there is one thread and no export calls another, so this is the only reference.
    run(unsafe { &mut *DATA.0.get() })
}

#[inline(always)]
fn run(length: usize, call: impl FnOnce(&mut State, &[u8], &mut Slots) -> Result<f64>) {
    with(|Data { engine, slots, bytes }| {
        if let Some(engine) = engine {
            let state = &mut engine.state();
            let outcome = call(state, &bytes[..length], slots);
            hot::finish(state, outcome, slots);
        }
    });
}

/// Sets the engine of the hot calls. Returns the address of the slots, which never changes.
#[wasm_bindgen]
pub fn connect(engine: &Engine) -> *mut f64 {
    with(|data| {
        data.engine = Some(engine.clone());
        data.slots.as_mut_ptr()
    })
}

/// Resizes the buffer to `length` bytes and returns its address. The old content is lost. Returns null, and changes
/// nothing, if there is not enough memory.
#[wasm_bindgen]
pub fn buffer(length: usize) -> *mut u8 {
    with(|data| {
        let mut bytes = Vec::new();
        if bytes.try_reserve_exact(length).is_err() {
            return core::ptr::null_mut();
        }
        bytes.resize(length, 0);
        data.bytes = bytes;
        data.bytes.as_mut_ptr()
    })
}

/// Sets the seed of the hash: 128 random bits.
#[wasm_bindgen]
pub fn seed(own: u64, shared: u64) {
    ratelimit_core::seed_hash([own, shared]);
}

#[wasm_bindgen]
pub fn check(length: usize) {
    run(length, hot::check);
}

#[wasm_bindgen]
pub fn peek(length: usize) {
    run(length, hot::peek);
}

#[wasm_bindgen]
pub fn remaining(length: usize) {
    run(length, hot::remaining);
}

#[wasm_bindgen]
pub fn consume(length: usize) {
    run(length, hot::consume);
}

#[wasm_bindgen]
pub fn concurrency(length: usize) {
    run(length, hot::concurrency);
}

#[wasm_bindgen]
pub fn check_many(length: usize) {
    run(length, |state, keys, slots| hot::check_many(state, &unpack(keys)?, slots));
}

#[wasm_bindgen]
pub fn poll() {
    run(0, hot::poll);
}

#[wasm_bindgen]
pub fn events() {
    run(0, hot::events);
}
