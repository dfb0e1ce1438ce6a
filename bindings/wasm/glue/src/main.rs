//! Runs wasm-bindgen, and splits the module into parts, so that a bundle contains only those that its program can use.
//!
//! `split MODULE FOLDER` writes `bindings.js`, `bindings.d.ts`, and a file in `parts` for each part.
//! `align FILE...` rewrites optimized parts so that they compress better.

mod cut;
mod locals;
mod reach;

use std::fs;
use walrus::{Module, ModuleConfig};
use wasm_bindgen_cli_support::Bindgen;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match &arguments[..] {
        [command, input, folder] if command == "split" => split(input, folder),
        [command, files @ ..] if command == "align" => {
            files.iter().try_for_each(|file| Ok(fs::write(file, locals::align(&fs::read(file)?)?)?))
        }
        _ => Err("usage: split MODULE FOLDER, or align FILE...".into()),
    }
}

fn split(input: &str, folder: &str) -> Result<()> {
    let bytes = fs::read(input)?;
    let owners = reach::owners(&bytes, &Module::from_buffer(&bytes)?)?;
    fs::create_dir_all(format!("{folder}/parts"))?;
    // A module cannot be cloned, so each part parses the file again.
    for (part, reach::Part { name, .. }) in reach::PARTS.iter().enumerate() {
        // Function names would be a quarter of a part, and not every build has wasm-opt to remove them.
        let mut module =
            ModuleConfig::new().generate_name_section(false).generate_producers_section(false).parse(&bytes)?;
        // With the list of features wasm-bindgen would add a second table, which wasm-opt before version 110 damages.
        for section in ["target_features", "linking", "reloc.CODE", "reloc.DATA"] {
            module.customs.remove_raw(section);
        }
        let mut output =
            Bindgen::new().input_module("bindings", module).typescript(true).web(true)?.generate_output()?;
        if part == 0 {
            fs::write(format!("{folder}/bindings.js"), output.js())?;
            fs::write(format!("{folder}/bindings.d.ts"), output.ts().unwrap_or_default())?;
        }
        cut::keep_only(output.wasm_mut(), part, &owners)?;
        output.wasm_mut().emit_wasm_file(format!("{folder}/parts/{name}.wasm"))?;
    }
    Ok(())
}
