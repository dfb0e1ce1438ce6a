//! Keeps `node/src/engine/ffi.ts` in sync with the slot constants of the FFI boundary.

use std::{env, fs, io};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../node/src/engine/ffi.ts");

#[test]
fn typescript_has_the_same_numbers_and_names() -> io::Result<()> {
    let head = "// Written by `make fix-node` from bindings/javascript. Do not edit.";
    let text = format!("{head}\n\n{}", crate::slots::typescript());
    if env::var_os("RATELIMIT_WRITE").is_some() {
        fs::write(FILE, &text)?;
    }
    assert_eq!(fs::read_to_string(FILE)?, text, "node/src/engine/ffi.ts is not current: run `make fix-node`");
    Ok(())
}
