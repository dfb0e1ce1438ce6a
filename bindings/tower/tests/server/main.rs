//! The layer before real servers, over sockets.

mod keys;
mod limits;
mod nesting;
mod outcomes;
mod recipes;
mod servers;
mod streams;
mod vectors;
mod world;
