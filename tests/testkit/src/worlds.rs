//! Random worlds, as the generator makes them.

use std::env;
use std::io::{BufRead, BufReader, Error, ErrorKind, Result};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::World;

/// Hands over random worlds while the generator makes more of them.
#[derive(Debug)]
pub struct Worlds {
    generator: Child,
    lines: BufReader<ChildStdout>,
    line: String,
    summary: Option<Summary>,
}

/// Says what the generator made: the last thing that it says.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Summary {
    /// The seed.
    pub seed: u64,
    /// How many worlds.
    pub worlds: usize,
    /// How many steps they have together.
    pub steps: usize,
    /// How many of the steps are of each kind of decision, algorithm, operation.
    pub counts: serde_json::Map<String, serde_json::Value>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LastLine {
    summary: Summary,
}

/// Returns the seed of `$RATELIMIT_SEED`, else a fixed one.
///
/// # Panics
/// If the variable is no number.
#[must_use]
pub fn seed() -> u64 {
    match env::var("RATELIMIT_SEED") {
        Ok(seed) => seed.parse().expect("RATELIMIT_SEED is a number below 2^32"),
        Err(_) => 1,
    }
}

/// Returns how many of a long search's seeds to run: all if `$RATELIMIT_ALL_SEEDS` is set, else an eighth.
#[must_use]
pub fn sample(count: u32) -> u32 {
    if env::var_os("RATELIMIT_ALL_SEEDS").is_none() { count.div_ceil(8) } else { count }
}

/// Starts `generate.py` with these arguments by the Python that `$PYTHON` names, else `python3`.
fn start(what: &str, seed: u64, count: usize) -> Result<Child> {
    let generate = Path::new(env!("CARGO_MANIFEST_DIR")).join("../reference/generate.py");
    let python = env::var_os("PYTHON").unwrap_or_else(|| "python3".into());
    Command::new(&python)
        .arg(&generate)
        .args([what, &seed.to_string(), &count.to_string()])
        // Without a buffer, Python drops the rest of a write that a pause has interrupted.
        .env_remove("PYTHONUNBUFFERED")
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|error| Error::new(error.kind(), format!("{}: {error}", python.display())))
}

/// Reads all worlds of a generator that writes no summary.
pub(crate) fn generated<W: DeserializeOwned>(what: &str, seed: u64, count: usize) -> Result<Vec<W>> {
    let output = start(what, seed, count)?.wait_with_output()?;
    let worlds: Vec<_> =
        serde_json::Deserializer::from_slice(&output.stdout).into_iter().collect::<serde_json::Result<_>>()?;
    if worlds.len() == count { Ok(worlds) } else { Err(Error::other("the generator failed")) }
}

impl Worlds {
    /// Starts `generate.py --worlds seed count`.
    ///
    /// # Errors
    /// Python cannot be started.
    pub fn stream(seed: u64, count: usize) -> Result<Worlds> {
        let mut generator = start("--worlds", seed, count)?;
        let output = generator.stdout.take().ok_or_else(|| Error::other("the generator has no output"))?;
        Ok(Worlds { generator, lines: BufReader::with_capacity(1 << 16, output), line: String::new(), summary: None })
    }

    /// Reads the next world, or none after the last.
    ///
    /// # Errors
    /// A line that is no world, or output that ends before its summary.
    pub fn read(&mut self) -> Result<Option<World>> {
        self.line.clear();
        self.lines.read_line(&mut self.line)?;
        if self.line.starts_with("{\"summary\"") {
            let last: LastLine = serde_json::from_str(&self.line)?;
            self.summary = Some(last.summary);
            return Ok(None);
        }
        if self.line.is_empty() {
            return Err(Error::new(ErrorKind::UnexpectedEof, "the generator ended before its summary"));
        }
        Ok(Some(serde_json::from_str(&self.line)?))
    }

    /// Waits for the generator, after its last world, and returns what it made.
    ///
    /// # Errors
    /// The generator failed, which it also does where something happens in too few of the steps, or was not read to
    /// its end.
    pub fn finish(mut self) -> Result<Summary> {
        let status = self.generator.wait()?;
        match self.summary {
            Some(summary) if status.success() => Ok(summary),
            _ => Err(Error::other(format!("the generator failed: {status}"))),
        }
    }
}
