//! The building blocks for authors of stores.

#![expect(dead_code, reason = "it only has to compile")]

use crate::{is_plain, is_shared};
use ratelimit_core::{Decision, Error, Hit, Increments, IncrementsError, KeyRef, Policy, RecordError, Records};
use ratelimit_shared::{Fallback, FallbackOptions, OnStoreError, StoredKey, Warner, hex, identity, plain_letters};

fn records(records: &Records, record: &mut Vec<u8>) -> Result<(), RecordError> {
    let decision: Decision = records.decide(record, 5_u64, 1_u64, true)?;
    let _: u32 = records.refund(record, &decision, 5_u64)?;
    let _: (u64, u64, &[Policy]) = (records.ends_at(record.as_slice())?, records.period_ms(), records.policies());
    records.limit_times(record, 5_u64)
}

fn increments(policies: &[Policy], key: KeyRef<'_>) -> Result<Increments, IncrementsError> {
    let increments: Increments = Increments::new("api", policies)?;
    let _: Result<Increments, Error> = increments.with_policies(policies);
    let _: (Hit, Decision, &[Policy]) =
        (increments.hit(key, 5_u64), increments.decide(1_u64, 5_u64), increments.policies());
    Ok(increments)
}

fn storage_keys(policies: &[Policy], key: KeyRef<'_>) {
    is_plain::<StoredKey>();
    let stored: StoredKey = StoredKey::new(key);
    let _: (u8, u8, &[u8], usize) = (stored.kind(), stored.length(), stored.bytes(), StoredKey::MAX_WHOLE);
    let _: ([u8; 32], String, String) = (identity("api", policies), plain_letters("api"), hex(stored.bytes()));
}

fn fallback(policies: &[Policy], key: KeyRef<'_>) -> Result<(), Error> {
    is_shared::<(Fallback, FallbackOptions, Warner, Records, Increments)>();
    let warner: Warner = Warner::new(|_: &str| ());
    let () = warner.clone().warn("text");
    let _: FallbackOptions = FallbackOptions::default().clone();
    let options = FallbackOptions { on_store_error: OnStoreError::Allow, max_identities: 10_u64, warner };
    let fallback: Fallback = Fallback::new("the store", policies, &options)?;
    let _: [Option<u8>; 2] = [fallback.attempt(|| Err("down")), fallback.judge(Err("down"))];
    let _: [bool; 2] = [fallback.is_skipped(), fallback.is_local()];
    let decision: Decision = fallback.decide(key, 5_u64, 1_u32, true);
    let _: [u32; 2] = [fallback.remaining(key, 5_u64), fallback.refund(key, &decision, 5_u64)];
    let _: [(); 2] = [fallback.reset(key), fallback.clear()];
    Ok(())
}
