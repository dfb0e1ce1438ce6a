//! Limits over HTTP: the vectors, the syntax of the fields, addresses and pauses.

mod addresses;
mod pauses;
mod questions;
mod syntax;
