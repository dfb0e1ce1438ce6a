//! What a `Handle` adds to the plain limiter: `memory://`, the file store, and a view for each call.

use crate::Outcome;
use crate::keys::Keys;
use crate::rounds::compare;
use ratelimit_any::Handle;
use ratelimit_core::Limiter;
use std::hint::black_box;

const LIMIT: &str = "4000000000/hour";
const PLAN: &str = "3000000000/hour";
const PASSES: u32 = 200;

pub(crate) fn run(folder: &str) -> Outcome {
    let (memory, file) = (Handle::open(LIMIT, "handle", "memory://")?, format!("file://{folder}"));
    let file = Handle::open(LIMIT, "handle", &file)?;
    row("`memory://`", |key| memory.check(key).wait().is_allowed())?;
    row("`file://`", |key| file.check(key).wait().is_allowed())?;
    row("`with_limits` and `check`, `memory://`", |key| {
        memory.with_limits(black_box(PLAN)).is_ok_and(|view| view.check(key).wait().is_allowed())
    })
}

fn row(what: &str, check: impl Fn(&str) -> bool) -> Outcome {
    let (plain, keys) = (LIMIT.parse::<Limiter>()?, Keys::new(1_000));
    let theirs = || check_each(keys, |key| plain.check(key).is_allowed());
    compare(what, "our `Limiter`", PASSES * u32::try_from(keys.len())?, || check_each(keys, &check), theirs);
    Ok(())
}

fn check_each(keys: Keys, check: impl Fn(&str) -> bool) {
    for _ in 0..PASSES {
        keys.each(|key| assert!(black_box(check(black_box(key)))));
    }
}
