//! The command line. `make fix` copies the first paragraph of each flag's help to `docs/reference/cli.md`.

use crate::doctor::DoctorArgs;
use crate::explain::ExplainArgs;
use crate::replay::ReplayArgs;
use crate::stored::{KeyCommand, LimitsArgs};
use clap::{Parser, Subcommand};
use clap_complete::Shell;

/// Test rate limits on access logs, explain them, check a store, and manage the keys of a service
#[derive(Debug, Parser)]
#[command(name = "ratelimit", version, arg_required_else_help = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Replay(Box<ReplayArgs>),
    Explain(ExplainArgs),
    Limits(LimitsArgs),
    #[command(subcommand)]
    Key(KeyCommand),
    Doctor(DoctorArgs),
    /// Print a completion script for a shell
    Completions {
        /// The shell
        shell: Shell,
    },
    /// Print a manual page
    Man {
        /// Print the page of this subcommand
        subcommand: Option<String>,
    },
}
