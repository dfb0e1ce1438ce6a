//! The WebAssembly module: the class `Engine` of `bindings/javascript`, and its hot calls.
//!
//! It has one thread, and gets the seed of the hash before the first key. A panic is a trap, after which JavaScript does
//! not call the module again.

#![cfg_attr(target_arch = "wasm32", no_std)]

#[cfg(target_arch = "wasm32")]
mod hot;
