//! A model of the cluster store, and a search through every order of its events.
//!
//! Three processes share a limit of two permits for one key, in a window that never ends. Messages arrive in any order.
//! Links break, and processes crash, are paused or leave. [`Search`] visits every state and checks the promises of
//! `docs/reference/cluster.md`.

mod normal;
mod promises;
mod rules;
mod search;
mod state;
mod step;

pub use rules::new_place;
pub use search::{Found, Search};
pub use state::{Contact, Entry, Faults, Health, Kind, LIMIT, Message, Mode, PROCESSES, Process, State, Without};
pub use step::Step;
