//! Opens a log, and splits its bytes into lines.

pub(super) mod lines;
pub(super) mod progress;
pub(super) mod source;
pub(super) mod unpack;
