//! Limits over HTTP: the vectors, the syntax of the fields, addresses, credentials and pauses.

mod addresses;
mod credentials;
mod pauses;
mod questions;
mod syntax;
