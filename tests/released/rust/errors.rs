//! The variants and conversions of the error types.

#![expect(dead_code, reason = "it only has to compile")]

use crate::is_plain;
use ratelimit_core::{Error, IncrementsError, RecordError, RestoreError, WaitError};
use ratelimit_shared::{CallError, OpenError, StoreError};
use std::path::PathBuf;

fn are_errors<E: std::error::Error + Send + Sync + 'static>(_: &[E]) {}

fn variants(error: fn() -> Error, text: fn() -> String, path: fn() -> PathBuf) {
    is_plain::<(CallError, IncrementsError, RecordError, RestoreError, StoreError, WaitError)>();
    are_errors::<StoreError>(&[]);
    are_errors(&[IncrementsError::Argument(error()), IncrementsError::NotOneFixedWindow, error().into()]);
    are_errors(&[RecordError::Argument(error()), RecordError::Damaged, error().into()]);
    are_errors(&[WaitError::Argument(error()), WaitError::TooManyWaiters { max_waiters: 1_u32 }, error().into()]);
    are_errors(&[RestoreError::Time(error()), RestoreError::NewerVersion { version: 1_u8 }]);
    are_errors(&[RestoreError::TooManyKeys { keys: 2_u64, max_identities: 1_u64 }]);
    are_errors(&[CallError::Argument(error()), CallError::Unsupported(""), CallError::NotReady(text())]);
    are_errors(&[CallError::Wait(WaitError::Closed), WaitError::Closed.into(), error().into()]);
    are_errors(&[OpenError::Config(error()), error().into(), IncrementsError::NotOneFixedWindow.into()]);
    are_errors(&[OpenError::EmptyName, OpenError::UnknownOnStoreError { value: text() }, OpenError::UnsupportedSystem]);
    are_errors(&[OpenError::Unsupported(text()), OpenError::Address(text()), OpenError::Option(text())]);
    are_errors(&[
        OpenError::Io { action: "", path: path(), source: std::io::Error::other("") },
        OpenError::ForeignFile { path: path() },
        OpenError::NewerVersion { path: path(), version: 1_u32 },
        OpenError::InUse { path: path(), by: "" },
    ]);
    let _: [std::fmt::Result; 2] =
        [WaitError::Closed.write_to(&mut text()), RestoreError::Damaged.write_to(&mut text())];
}

fn denials(decision: ratelimit_core::Decision) {
    let result: Result<(), ratelimit_any::Denied> = decision.into_result();
    let denied: ratelimit_core::Denied = result.unwrap_err();
    let _: ratelimit_core::Decision = denied.decision();
    is_plain::<ratelimit_core::Denied>();
    are_errors(&[denied, denied]);
}

const fn denials_in_constants(decision: ratelimit_core::Decision) -> Option<ratelimit_core::Decision> {
    match decision.into_result() {
        Ok(()) => None,
        Err(denied) => Some(denied.decision()),
    }
}

fn denials_in_a_set(denied: ratelimit_core::Denied) -> std::collections::HashSet<ratelimit_core::Denied> {
    [denied].into()
}
