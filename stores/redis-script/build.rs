//! Copies the Lua files without comments and indentation, because they are sent to servers and are part of a wasm module.
#![allow(clippy::print_stdout, reason = "cargo reads it")]

use std::error::Error;
use std::path::PathBuf;
use std::{env, fs};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=src/lua");
    let folder = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo sets OUT_DIR")?);
    for file in fs::read_dir("src/lua")? {
        let file = file?;
        let text = fs::read_to_string(file.path())?;
        let code = text.lines().map(str::trim_start).filter(|line| !line.is_empty() && !line.starts_with("--"));
        fs::write(folder.join(file.file_name()), code.flat_map(|line| [line, "\n"]).collect::<String>())?;
    }
    Ok(())
}
