//! Loads the vectors and random worlds, and drives a subject through them.
//!
//! The contract of a limiter is a folder of files: limiters, calls, times, and what must come out. A [`Subject`] is
//! anything that can make such a limiter: an implementation, a binding, a backend. The testkit speaks in plain types
//! of its own and knows no limiter, so all are held to the same cases in the same ways:
//!
//! - [`Vectors::load`] and [`Vectors::drive`] run the committed files in every [`Way`];
//! - [`Vectors::load_saved`] has the cases of saved limiters, for subjects that can save and restore;
//! - [`waiting`] has those of calls that wait, for subjects whose calls can;
//! - [`quotas`] has those of views, charges, blocks and `check_all`;
//! - [`strings`] has policy strings with calendars and steps;
//! - [`buckets`] has the rates of token buckets;
//! - [`leases`] has those of leases with IDs, for stores;
//! - [`Worlds::stream`] starts the generator of random worlds and hands them over one by one.
//!
//! These types define the format of the files, which `tests/vectors/index.json` lists by kind. A file has a `name`,
//! what it `probes`, and its `cases`. The numbers in a decision are below 2^53, so a double holds them. Larger
//! arguments are always rejected, also after rounding. A number that no `u64` holds is a decimal string, and its case
//! has `beyond_u64`, so that a reader without such numbers can leave it out.
//!
//! A [`Report`] says how much ran, names what was left out, and holds every failure as text.
//!
//! [`redis::Server`] and [`PostgresServer`] are the servers of all Rust tests.

mod alone;
pub mod buckets;
mod case;
mod decision;
mod drive;
pub mod http;
mod key;
pub mod leases;
mod postgres;
pub mod process;
pub mod quotas;
pub mod redis;
mod report;
mod step;
pub mod strings;
mod subject;
mod support;
mod vectors;
pub mod waiting;
mod way;
mod worlds;

pub use alone::{ran_alone, stderr_alone};
pub use case::{Case, Config, Parsed, Policy, Text, World};
pub use decision::{Decision, Failure, Kind, Restored, Stats};
pub use drive::{drive_config, drive_text, drive_world};
pub use key::Key;
pub use postgres::PostgresServer;
pub use report::Report;
pub use step::{Call, Given, Step};
pub use subject::{Limiter, Subject};
pub use support::{free_port, until};
pub use vectors::{VectorFile, Vectors};
pub use way::Way;
pub use worlds::{Summary, Worlds, sample, seed};
