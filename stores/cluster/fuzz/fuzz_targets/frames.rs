//! Any bytes from a connection are rejected, incomplete, or frames that survive a round trip.

#![no_main]
#![allow(dead_code, unused_imports, reason = "the modules are private to their crate, so they are included whole")]

#[path = "../../src/book/mod.rs"]
mod book;
#[path = "../../src/call.rs"]
mod call;
#[path = "../../src/net/frame.rs"]
mod frame;
#[path = "../../src/node/mod.rs"]
mod node;

use frame::Frame;

fn read_all(mut bytes: &[u8]) {
    while let Ok(Some((frame, length))) = Frame::read(bytes) {
        for cut in [length / 2, length - 1] {
            assert_eq!(Frame::read(&bytes[..cut]), Ok(None), "a part of a frame is incomplete, not damaged");
        }
        let mut written = Vec::new();
        frame.write(&mut written).expect("a decoded frame can be encoded");
        assert_eq!(Frame::read(&written), Ok(Some((frame, written.len()))));
        bytes = &bytes[length..];
    }
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    read_all(bytes);
    // With a correct length, every mutation reaches the decoder of a payload.
    read_all(&[&u32::try_from(bytes.len()).unwrap().to_le_bytes(), bytes].concat());
});
