//! The `ratelimit` CLI.
//!
//! It replays access logs against limits, explains policy strings, checks a store and manages its keys.
//! [`run`] is the only entry point. To limit a Rust program, use `ratelimit-any` or the middleware `ratelimit-tower`.

#![forbid(unsafe_code)]

mod args;
mod calendar;
mod doctor;
mod explain;
mod failure;
mod key_parts;
mod limit;
#[cfg(test)]
mod option_tables;
mod passwords;
mod replay;
mod stored;
mod text;
mod usage;

use args::{Cli, Command};
use clap::{CommandFactory, Parser};
use doctor::DoctorArgs;
use explain::{ExplainArgs, Explanation};
use failure::Failure;
use std::ffi::OsString;
use std::io::{Write, stderr, stdout};

/// Runs the CLI and returns its exit status. The first argument is the program name.
///
/// The status is 0 on success, 2 for invalid arguments or a file that is not an access log, and 1 for any other
/// failure. Results go to standard output and errors to standard error. A broken output pipe is not an error.
pub fn run(arguments: impl IntoIterator<Item = OsString>) -> u8 {
    let arguments: Vec<OsString> = arguments.into_iter().collect();
    let result = match Cli::try_parse_from(&arguments) {
        Ok(cli) => execute(cli.command),
        Err(error) => match usage::hint(&error, &arguments) {
            Some(text) => Err(Failure::Usage(text)),
            None => {
                // Help and version output are not errors, and exit with status 0.
                let status = u8::try_from(error.exit_code()).unwrap_or(2);
                return if error.print().is_ok() { status } else { 1 };
            }
        },
    };
    match result {
        Ok(()) => 0,
        Err(failure) if failure.is_broken_pipe() => 0,
        Err(failure) => {
            let message = match &failure {
                // A store describes itself without its password, and the operator needs to see its host.
                Failure::Store(text) => text.clone(),
                _ => passwords::hide(failure.to_string(), &arguments),
            };
            // If this cannot be written, there is still the status.
            let _ = writeln!(stderr(), "error: {message}");
            failure.status()
        }
    }
}

fn execute(command: Command) -> Result<(), Failure> {
    match command {
        Command::Replay(args) => print(&replay::report(&args)?),
        Command::Explain(args) => print(&explanation(&args)?),
        Command::Limits(args) => print(&stored::limits(&args)?),
        Command::Key(command) => print(&stored::run(&command)?),
        Command::Doctor(args) if args.sql => print(&doctor::migration()?),
        Command::Doctor(args) => examine(&args),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "ratelimit", &mut script);
            print_bytes(&script)
        }
        Command::Man { subcommand } => print_bytes(&manual(subcommand.as_deref())?),
    }
}

/// Returns the explanation of a limit.
fn explanation(args: &ExplainArgs) -> Result<String, Failure> {
    let explanation = Explanation::new(args)?;
    if args.json {
        explanation.json().map_err(|error| Failure::output(error.into()))
    } else {
        Ok(explanation.to_string())
    }
}

/// Checks a store and prints the report. A failed check is an error even if the output pipe is closed.
fn examine(args: &DoctorArgs) -> Result<(), Failure> {
    let report = doctor::examine(args)?;
    let text =
        if args.json { report.json().map_err(|error| Failure::output(error.into()))? } else { report.to_string() };
    let printed = print(&text);
    report.verdict().and(printed)
}

fn manual(subcommand: Option<&str>) -> Result<Vec<u8>, Failure> {
    let mut command = Cli::command();
    command.build();
    let page = match subcommand {
        None => command,
        Some(name) => {
            command.find_subcommand(name).cloned().ok_or_else(|| Failure::Usage(format!("no subcommand \"{name}\"")))?
        }
    };
    let mut text = Vec::new();
    clap_mangen::Man::new(page).render(&mut text).map_err(Failure::output)?;
    Ok(text)
}

fn print(text: &str) -> Result<(), Failure> {
    print_bytes(text.as_bytes())
}

fn print_bytes(text: &[u8]) -> Result<(), Failure> {
    let mut output = stdout().lock();
    output.write_all(text).and_then(|()| output.flush()).map_err(Failure::output)
}
