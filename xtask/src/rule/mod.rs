//! Rules that no standard lint checks, one a file. Each reads the tree and returns what breaks it.

pub(crate) mod arrows;
pub(crate) mod links;
pub(crate) mod methods;
pub(crate) mod signals;
pub(crate) mod targets;
pub(crate) mod version;
