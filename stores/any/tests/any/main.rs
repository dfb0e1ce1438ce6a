//! The handle's own rules. Its decisions in each store are tested in `tests/testkit/tests/stores`.

mod exhaustion;
mod fork;
mod suspend;
mod views;
