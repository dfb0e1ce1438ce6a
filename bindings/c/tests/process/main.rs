//! Tests that would disturb those in `border`: they start processes, replace the allocator, or free so many limiters
//! that the memory of freed ones is reused.

mod abi;
mod allocation;
mod fork;
mod freed;
mod fuzz;
mod host_process;
mod saved;
