//! The rules that all network stores share, tested without a server.

mod catalog;
mod limiter;
mod on_tokio;
