//! Properties of every decision, whatever the policies, costs and times. They are tested with random worlds.

mod batches;
mod bounds;
mod logs;
mod peeks;
mod policies;
mod quotas;
mod refunds;
mod refusals;
mod remaining;
mod retries;
mod stripes;
mod sweeps;
mod tables;
mod windows;
mod world;
