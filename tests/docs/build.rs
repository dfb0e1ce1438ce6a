//! Makes a module of each page, documented by it, so that the page's Rust examples are doc tests.
//!
//! Readers see an example as they would write it. A doc test that uses `?` must end in a typed `Ok`, so that line is
//! put in here.
//!
//! It also copies the login of the Rust page for the example `login_server`.

use std::error::Error;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

const OK: &str = "# Ok::<(), Box<dyn std::error::Error>>(())\n";

fn main() -> Result<(), Box<dyn Error>> {
    let root = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join("../..");
    println!("cargo::rerun-if-changed={}", root.join("docs").display());
    let mut modules = String::new();
    let mut all = pages(&root.join("docs"), true)?;
    for folder in ["", "core", "stores/any", "bindings/tower"] {
        all.extend(pages(&root.join(folder), false)?);
    }
    for page in all {
        println!("cargo::rerun-if-changed={}", page.display());
        let text = fs::read_to_string(&page)?;
        if text.contains("```rust") {
            let name = page.strip_prefix(&root)?.to_string_lossy().replace(['.', '/', '\\', '-'], "_").to_lowercase();
            let text = with_results(&text);
            write!(modules, "#[cfg(doctest)]\n#[doc = {text:?}]\npub mod {name} {{}}\n\n")?;
        }
    }
    fs::write(Path::new(&env::var("OUT_DIR")?).join("pages.rs"), modules)?;
    let page = fs::read_to_string(root.join("docs/languages/rust.md"))?;
    let login = login_of(&page).ok_or("docs/languages/rust.md has no login that ends in `async fn is_valid`")?;
    fs::write(Path::new(&env::var("OUT_DIR")?).join("login.rs"), login)?;
    Ok(())
}

/// Returns the page's login without its password check, and with a deadline that a busy machine does not reach.
fn login_of(page: &str) -> Option<String> {
    let (_, section) = page.split_once("## Protect a login")?;
    let (_, block) = section.split_once("```rust")?;
    let (code, _) = block.split_once("async fn is_valid")?;
    Some(code.replace("Options::new()", "Options::new().deadline(std::time::Duration::from_secs(60))"))
}

/// Returns the Markdown files of a folder.
fn pages(folder: &Path, with_subfolders: bool) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if with_subfolders && path.is_dir() {
            found.extend(pages(&path, true)?);
        } else if path.extension().is_some_and(|extension| extension == "md") {
            found.push(path);
        }
    }
    Ok(found)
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
