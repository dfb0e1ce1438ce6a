//! `ratelimit limits` and `ratelimit key`: inspect or change the limits and keys of a running service, in its store.

#![cfg_attr(not(all(feature = "stores", not(target_family = "wasm"))), allow(dead_code, reason = "nothing is opened"))]

#[cfg(all(feature = "stores", not(target_family = "wasm")))]
mod choice;
#[cfg(all(feature = "stores", not(target_family = "wasm")))]
mod limits;
#[cfg(all(feature = "stores", not(target_family = "wasm")))]
mod list;
#[cfg(all(feature = "stores", not(target_family = "wasm")))]
mod listed_key;
#[cfg(all(feature = "stores", not(target_family = "wasm")))]
mod location;
#[cfg(all(feature = "stores", not(target_family = "wasm")))]
mod operate;

#[cfg(all(feature = "stores", not(target_family = "wasm")))]
pub(crate) use {limits::limits, operate::run};

use crate::limit::Limit;
use clap::{Args, Subcommand};
use ratelimit_core::{Policy, Window};

/// List the limits in Redis, PostgreSQL or a folder: their names, policy strings and last use
#[derive(Args, Debug)]
pub(crate) struct LimitsArgs {
    /// The store, such as `redis://cache:6379`
    #[cfg_attr(all(target_os = "linux", target_endian = "little"), doc = "or `file:///run/app/limits`")]
    #[arg(value_name = "URL", env = "RATELIMIT_STORE", hide_env_values = true)]
    url: String,

    /// Print the result as JSON
    #[arg(long)]
    json: bool,
}

/// List, show, reset or block the keys of a running service, in Redis, PostgreSQL or a folder
#[derive(Debug, Subcommand)]
pub(crate) enum KeyCommand {
    /// List the blocked keys, then those that have used the largest share of a limit
    List {
        #[command(flatten)]
        limiter: LimiterArgs,

        /// How many keys to list
        #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=100_000))]
        top: u32,
    },
    /// Show what a key has used of each policy, and whether it is blocked; takes nothing
    Show(KeyArgs),
    /// Forget the counts of a key and end its block; prints what it had used
    Reset(WriteArgs),
    /// Let nothing pass for a key for some time
    Block {
        #[command(flatten)]
        write: WriteArgs,

        /// How long, such as 30s, 15m, 2h or 7d; a longer block stays
        #[arg(long = "for", value_name = "TIME", default_value = "1h", value_parser = milliseconds)]
        for_ms: u64,
    },
}

#[derive(Args, Debug)]
pub(crate) struct WriteArgs {
    #[command(flatten)]
    key: KeyArgs,

    /// Use --limit even if the store's catalog has only other limits for the name
    #[arg(long)]
    force: bool,
}

#[derive(Args, Debug)]
pub(crate) struct KeyArgs {
    /// The key, such as an address or a user; several are the parts of one key
    #[arg(value_name = "KEY", required = true)]
    parts: Vec<String>,

    #[command(flatten)]
    limiter: LimiterArgs,
}

#[derive(Args, Debug)]
pub(crate) struct LimiterArgs {
    /// The store of the service, such as `redis://cache:6379`
    #[cfg_attr(all(target_os = "linux", target_endian = "little"), doc = "or `file:///run/app/limits`")]
    #[arg(long, value_name = "ADDRESS", env = "RATELIMIT_STORE", hide_env_values = true)]
    store: String,

    /// The name that the service gives the limit
    #[arg(long)]
    name: String,

    /// The limit that the service opens, such as "100/minute"; by default the name's only one in the catalog
    #[arg(short, long)]
    limit: Option<Limit>,

    /// The limits that the service gives a key by with_limits
    #[arg(long, value_name = "LIMIT")]
    with_limits: Option<Limit>,

    /// Print the result as JSON
    #[arg(long)]
    json: bool,
}

/// Parses a duration with the syntax of a policy's window.
fn milliseconds(text: &str) -> Result<u64, &'static str> {
    match format!("1/{text}").parse::<Policy>().map(|policy| policy.window()) {
        Ok(Window::Plain { length_ms, .. }) => Ok(length_ms),
        _ => Err("must be from 1ms to 366d, such as 30s, 15m, 2h or 7d"),
    }
}

#[cfg(not(all(feature = "stores", not(target_family = "wasm"))))]
pub(crate) fn run(_: &KeyCommand) -> Result<String, crate::failure::Failure> {
    Err(crate::failure::Failure::no_stores())
}

#[cfg(not(all(feature = "stores", not(target_family = "wasm"))))]
pub(crate) fn limits(_: &LimitsArgs) -> Result<String, crate::failure::Failure> {
    Err(crate::failure::Failure::no_stores())
}
