//! Makes a module of each page, documented by it, so that the page's Rust examples are doc tests.
//!
//! Readers see an example as they would write it. A doc test that uses `?` must end in a typed `Ok`, so that line is
//! put in here.
//!
//! The examples that wait run a second time with a limit of 0, because a denial must not end their program.
//!
//! It also copies examples/login/login.rs for the example `login_server`.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

const OK: &str = "# Ok::<(), Box<dyn std::error::Error>>(())\n";

/// An example that waits, and the change to its code that makes the call fail.
struct Denial {
    page: &'static str,
    heading: &'static str,
    limit: &'static str,
    zero_limit: &'static str,
}

const DENIALS: [Denial; 2] = [
    Denial { page: "docs/guides/pacing.md", heading: "## In Rust", limit: "bucket 2 + 100/", zero_limit: "0/" },
    Denial {
        page: "docs/languages/rust.md",
        heading: "## Concurrency limits",
        limit: "open_concurrency(3",
        zero_limit: "open_concurrency(0",
    },
];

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
            modules.push_str(&module(&name, &text));
        }
    }
    for (number, Denial { page, heading, limit, zero_limit }) in DENIALS.into_iter().enumerate() {
        let text = fs::read_to_string(root.join(page))?;
        let code = example_of(&text, heading).filter(|code| code.contains(limit));
        let code = code.ok_or(format!("{page} has no example with {limit:?} under {heading:?}"))?;
        let block = format!("```rust{}```\n", code.replace(limit, zero_limit));
        modules.push_str(&module(&format!("denial_{number}"), &block));
    }
    fs::write(Path::new(&env::var("OUT_DIR")?).join("pages.rs"), modules)?;
    let example = root.join("examples/login/login.rs");
    println!("cargo::rerun-if-changed={}", example.display());
    let login = login_of(&fs::read_to_string(example)?).ok_or("login.rs does not end in `async fn is_valid`")?;
    fs::write(Path::new(&env::var("OUT_DIR")?).join("login.rs"), login)?;
    Ok(())
}

/// Returns a module whose doc tests are the Rust examples of this Markdown.
fn module(name: &str, markdown: &str) -> String {
    format!("#[cfg(doctest)]\n#[doc = {:?}]\npub mod {name} {{}}\n\n", with_results(markdown))
}

/// Returns the code of the first Rust block after a heading.
fn example_of<'a>(page: &'a str, heading: &str) -> Option<&'a str> {
    let (_, section) = page.split_once(heading)?;
    let (_, block) = section.split_once("```rust")?;
    let (code, _) = block.split_once("```")?;
    Some(code)
}

/// Returns the example's login without its password check, and with a deadline that a busy machine does not reach.
fn login_of(example: &str) -> Option<String> {
    let (code, _) = example.split_once("async fn is_valid")?;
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
