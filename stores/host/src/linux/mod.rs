//! The file store itself. Start with `backend.rs`.

mod backend;
mod boot;
#[doc(hidden)]
pub mod catalog;
mod clock;
mod current;
mod descriptor;
mod grants;
mod layout;
mod lock_wait;
#[allow(unsafe_code, reason = "it maps a file and uses a lock of the C library")]
mod map;
mod names;
mod open;
mod owner;
mod prepare;
mod room;
mod row;
mod store;
mod summary;
mod sweep;
mod table;
mod tree;

pub use backend::open_backend;
pub use open::inspect::stuck_lock;
pub use open::prepare_directory;
pub use store::list::list_keys;
pub use summary::{Summary, summary};
