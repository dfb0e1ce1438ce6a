//! The C ABI: what `include/ratelimit.h` declares.
//!
//! Items have their C names here, and their documentation is that of the header: `cargo xtask header` generates it from
//! this crate. Each module with functions is a section of the header, in the order below. A function reads its
//! arguments, calls core and writes the result.
//!
//! All arguments are validated first, for NULL, invalid enum values and impossible lengths. A panic is caught at the
//! FFI boundary and returned as a status.

#![allow(unsafe_code, reason = "C passes pointers")]
#![allow(non_camel_case_types, clippy::enum_variant_names, reason = "these are the names in C")]
#![allow(clippy::missing_safety_doc, reason = "the header states the rules for all callers once")]

mod limiter;

mod calls;

mod waiting;

mod view;

mod quotas;

mod usage;

mod all;

mod concurrency;

mod housekeeping;

mod saved;

mod config;

mod option;

mod clock;

mod warning;

mod policy;

mod key;

mod decision;

mod http;

mod response;

mod client;

mod error;

mod status;

mod version;

mod increment;

mod cluster;

mod callbacks;
mod failure;
mod memory;
mod pending_waits;
mod started;
mod stderr;
mod store;
mod sync;

pub use all::*;
pub use calls::*;
pub use client::ratelimit_http_client_options;
pub use clock::{RATELIMIT_NOW, ratelimit_clock_fn};
pub use cluster::{
    ratelimit_cluster, ratelimit_cluster_config, ratelimit_cluster_free, ratelimit_cluster_join,
    ratelimit_cluster_leave, ratelimit_cluster_leave_all,
};
pub use concurrency::*;
pub use config::{RATELIMIT_DEFAULT_MAX_IDENTITIES, ratelimit_config, ratelimit_on_store_error};
pub use decision::{
    RATELIMIT_NEVER, ratelimit_decided_by, ratelimit_decider, ratelimit_decision, ratelimit_is_blocked,
    ratelimit_is_degraded, ratelimit_is_timed_out, ratelimit_kind,
};
pub use error::*;
pub use housekeeping::*;
pub use http::{
    RATELIMIT_HTTP_REFUSED_WITHIN, ratelimit_http_client, ratelimit_http_fields, ratelimit_http_header_key,
    ratelimit_http_limit, ratelimit_http_refunds, ratelimit_http_refusal, ratelimit_http_statuses,
    ratelimit_http_style,
};
pub use increment::ratelimit_increment_fn;
pub use key::*;
pub use limiter::*;
pub use option::ratelimit_option;
pub use policy::*;
pub use quotas::*;
pub use response::{ratelimit_http_respond, ratelimit_http_response};
pub use saved::*;
pub use status::*;
pub use usage::*;
pub use version::*;
pub use view::*;
pub use waiting::*;
pub use warning::{ratelimit_on_warning, ratelimit_throttle_warning, ratelimit_warning, ratelimit_warning_fn};
