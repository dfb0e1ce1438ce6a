//! Turns the lines of all logs into one stream of requests.

pub(super) mod format_mix;
pub(super) mod merge;
pub(super) mod neighbours;
pub(super) mod parser;
pub(super) mod prefix;
pub(super) mod query;
pub(super) mod read_log;
pub(super) mod repeats;
pub(super) mod requests;
