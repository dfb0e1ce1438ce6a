//! Makes a module of each page, documented by it, so that the page's Rust examples are doc tests.
//!
//! Readers see an example as they would write it. A doc test that uses `?` must end in a typed `Ok`, so that line is
//! put in here.

use std::error::Error;
use std::fmt::Write;
use std::path::Path;
use std::{env, fs};

/// Folders whose pages may have Rust examples.
const FOLDERS: [&str; 5] = [".", "core", "docs", "docs/languages", "docs/reference"];

const OK: &str = "# Ok::<(), ratelimit_core::Error>(())\n";

fn main() -> Result<(), Box<dyn Error>> {
    let root = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join("../..");
    println!("cargo::rerun-if-changed={}", root.join("docs").display());
    let mut modules = String::new();
    for folder in FOLDERS {
        for entry in fs::read_dir(root.join(folder))? {
            let page = entry?.path();
            if page.extension().is_none_or(|extension| extension != "md") {
                continue;
            }
            println!("cargo::rerun-if-changed={}", page.display());
            let text = fs::read_to_string(&page)?;
            if text.contains("```rust") {
                let stem = page.file_stem().unwrap_or_default().to_string_lossy();
                let name = format!("{folder}_{stem}").replace(['.', '/', '-'], "_").to_lowercase();
                let text = with_results(&text);
                write!(modules, "#[cfg(doctest)]\n#[doc = {text:?}]\npub mod {name} {{}}\n\n")?;
            }
        }
    }
    fs::write(Path::new(&env::var("OUT_DIR")?).join("pages.rs"), modules)?;
    Ok(())
}

/// Ends each Rust block that uses `?` outside a `main` in the line that gives its result a type.
fn with_results(page: &str) -> String {
    let mut text = String::new();
    let mut block: Option<String> = None;
    for line in page.split_inclusive('\n') {
        match (&mut block, line.trim_end()) {
            (None, "```rust") => block = Some(String::new()),
            (Some(code), "```") => {
                if ["?;", "?)", "?."].iter().any(|fallible| code.contains(fallible)) && !code.contains("fn main(") {
                    text.push_str(OK);
                }
                block = None;
            }
            (Some(code), _) => code.push_str(line),
            (None, _) => {}
        }
        text.push_str(line);
    }
    text
}
