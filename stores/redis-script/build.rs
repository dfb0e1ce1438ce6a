//! Copies the Lua files without comments and needless spaces, because they are sent to servers and are part of a wasm
//! module. A line `--include FILE` is replaced by the code of that file.
#![allow(clippy::print_stdout, reason = "cargo reads it")]

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=src/lua");
    let folder = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo sets OUT_DIR")?);
    for file in fs::read_dir("src/lua")? {
        let file = file?;
        fs::write(folder.join(file.file_name()), code_of(&file.path())?)?;
    }
    Ok(())
}

fn code_of(path: &Path) -> io::Result<String> {
    let mut code = String::new();
    for line in fs::read_to_string(path)?.lines().map(str::trim_start) {
        if let Some(name) = line.strip_prefix("--include ") {
            code += &code_of(&path.with_file_name(name))?;
        } else if !line.is_empty() && !line.starts_with("--") {
            // Every second piece is the content of a string.
            let piece = |(index, text): (usize, &str)| if index % 2 == 0 { tighten(text) } else { text.to_owned() };
            code += &Vec::from_iter(line.split('\'').enumerate().map(piece)).join("'");
            code += "\n";
        }
    }
    Ok(code)
}

/// Removes the spaces around operators and commas.
fn tighten(code: &str) -> String {
    let around = |code: String, sign| code.replace(&format!(" {sign} "), sign);
    ["=", "==", "~=", "<", "<=", ">", ">=", "+", "*", "/", "%", "^"].into_iter().fold(code.replace(", ", ","), around)
}
