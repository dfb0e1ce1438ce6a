//! Re-exports, trait implementations and error codes that the other modules leave out.

use ratelimit_any::{Cluster, ClusterConfig, OpenError};
use ratelimit_core::http::{Address, AddressKey, AttachedLimit, Client, FieldStyle, OnMissingKey, Outcome};
use ratelimit_core::{
    DecidedBy, Field, KeyRef, Period, PolicyData, RestoreError, Restored, Usage, WaitError, Weekday, Window, WindowStep,
};
use ratelimit_shared::OnStoreError;
use std::hash::Hash;

#[test]
fn items_keep_their_paths_and_traits() {
    fn is_copied<T: Copy>() {}
    fn is_hashed<T: Copy + Hash>() {}
    fn has_default<T: Default>() {}
    fn is_data<T: serde::Serialize + serde::de::DeserializeOwned>() {}
    let _: fn(ClusterConfig) -> Result<Cluster, OpenError> = ratelimit_cluster::Cluster::join;
    let _: fn(Vec<std::ffi::OsString>) -> u8 = ratelimit_cli::run;
    is_copied::<(AttachedLimit<'_>, Client, Field, KeyRef<'_>, PolicyData, Restored)>();
    is_hashed::<(Address, AddressKey, FieldStyle, OnMissingKey, OnStoreError, Outcome)>();
    is_hashed::<(DecidedBy, Period, Usage, Weekday, Window, WindowStep)>();
    has_default::<(DecidedBy, Restored, Usage)>();
    is_data::<(DecidedBy, Usage)>();
}

#[test]
fn errors_of_restoring_and_waiting_keep_their_numbers() {
    let restoring =
        [RestoreError::NewerVersion { version: 9 }, RestoreError::TooManyKeys { keys: 2, max_identities: 1 }];
    assert_eq!(restoring.map(|error| (error.code(), error.name())), [(10, "newer_version"), (11, "too_many_keys")]);
    let waiting = [WaitError::Closed, WaitError::TooManyWaiters { max_waiters: 1 }];
    assert_eq!(waiting.map(|error| (error.code(), error.name())), [(12, "closed"), (13, "too_many_waiters")]);
}

#[test]
fn the_options_of_a_cluster_keep_their_names() -> Result<(), Box<dyn std::error::Error>> {
    let mut config = ClusterConfig::new(["127.0.0.1:7946"]);
    for name in ["listen", "announce", "secret", "cert", "key", "ca", "insecure", "max_identities"] {
        config.set(name, b"1")?;
    }
    // The content is validated only when a process joins, so any file will do.
    for name in ["secret_file", "cert_file", "key_file", "ca_file"] {
        config.set(name, concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml").as_bytes())?;
    }
    Ok(())
}
