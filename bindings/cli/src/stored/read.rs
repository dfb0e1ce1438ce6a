//! Reads one key under one limit. There is no fallback: a store failure is an error.

use super::KeyArgs;
use super::credential;
use super::key_state::{KeyState, is_in_use};
use crate::failure::Failure;
use ratelimit_any::{AsKey, Handle, Key, KeyRef, Usage};
use ratelimit_core::driver::{Operation, Reply};

pub(super) fn with_key<T>(parts: &[String], call: impl FnOnce(KeyRef<'_>) -> T) -> T {
    match parts {
        [plain] => call(plain.as_key()),
        parts => call(Key::parts(parts).as_key()),
    }
}

pub(super) fn ask(handle: &Handle, operation: Operation<KeyRef<'_>>) -> Result<Reply, Failure> {
    handle.start_strict(operation).wait().map_err(|error| Failure::Store(error.to_string()))
}

pub(super) fn read_usage(parts: &[String], handle: &Handle) -> Result<Vec<Usage>, Failure> {
    with_key(parts, |key| handle.usage(key).wait().map_err(|error| Failure::Store(error.to_string())))
}

/// Reads `hashed_key`, or without one the key as it was given.
pub(super) fn read_state(
    args: &KeyArgs,
    hashed_key: Option<Vec<String>>,
    handle: &Handle,
) -> Result<KeyState, Failure> {
    let parts = hashed_key.as_ref().unwrap_or(&args.parts);
    let peek = with_key(parts, |key| ask(handle, Operation::Decide { key, cost: 1, take: false }))?.decision();
    let usage = read_usage(parts, handle)?;
    let is_view = args.limiter.with_limits.is_some();
    Ok(KeyState { hashed_key, policies: handle.policies().to_vec(), is_view, peek, usage })
}

/// Returns the states of the key's SHA-256 and of the key itself, if they are in use. If neither is, returns the key's.
pub(super) fn read_states(args: &KeyArgs, handle: &Handle) -> Result<Vec<KeyState>, Failure> {
    let mut states = Vec::new();
    if let Some(hashed_key) = hashed_key_in_use(args, handle)? {
        states.push(read_state(args, Some(hashed_key), handle)?);
    }
    let own = read_state(args, None, handle)?;
    if states.is_empty() || is_in_use(&own.usage) {
        states.push(own);
    }
    Ok(states)
}

/// A blocked digest is in use too: its usage is that at the end of the block, which can hide its counts.
pub(super) fn hashed_key_in_use(args: &KeyArgs, handle: &Handle) -> Result<Option<Vec<String>>, Failure> {
    for key in credential::hashed_keys(&args.parts) {
        if is_in_use(&read_usage(&key, handle)?) {
            return Ok(Some(key));
        }
    }
    Ok(None)
}
