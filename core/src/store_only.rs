//! Marks code that runs only after a store was opened.
//!
//! `bindings/wasm/glue` moves each function that refers to the marker, and what only such functions reach, out of the
//! WebAssembly file that every worker loads. On other targets the marks compile to nothing.

/// Runs code that needs a store, from a function that limiters without a store also call.
#[cfg_attr(target_os = "unknown", inline(never))]
#[cfg_attr(not(target_os = "unknown"), inline(always))]
pub fn store_only<T>(run: impl FnOnce() -> T) -> T {
    mark_store_only();
    run()
}

/// Marks the calling function, and any function that it is inlined into.
#[inline(always)]
pub fn mark_store_only() {
    static MARKER: [u8; 10] = *b"store only";
    if cfg!(target_os = "unknown") {
        core::hint::black_box(&MARKER);
    }
}
