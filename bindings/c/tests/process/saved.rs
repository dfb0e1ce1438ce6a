//! Save and restore through the C functions: the vectors, the size query, and bytes from the first format.

#![allow(unsafe_code, reason = "it calls the functions like a C program")]

use ratelimit::ratelimit_status::*;
use ratelimit::*;
use ratelimit_testkit::{
    Decision, Failure, Key, Kind, Limiter, Parsed, Policy, Restored, Stats, Subject, Vectors, Way,
};
use std::ffi::{CStr, c_void};
use std::ptr::{null, null_mut};
use std::sync::atomic::{AtomicU64, Ordering};

struct C;

/// A limiter of C whose clock is stopped.
struct Handle {
    limiter: *mut ratelimit_limiter,
    now_ms: Box<AtomicU64>,
}

impl Drop for Handle {
    fn drop(&mut self) {
        // SAFETY: no other call uses the limiter.
        assert_eq!(unsafe { ratelimit_free(self.limiter) }, RATELIMIT_OK);
    }
}

unsafe extern "C" fn stopped(context: *mut c_void) -> u64 {
    // SAFETY: the context is the `now_ms` of a handle, which is freed after its limiter.
    unsafe { &*context.cast::<AtomicU64>() }.load(Ordering::Relaxed)
}

fn text(pointer: *const std::ffi::c_char) -> String {
    // SAFETY: the library's strings end in a NUL and are valid until the next error.
    unsafe { CStr::from_ptr(pointer) }.to_string_lossy().into_owned()
}

/// Returns the result of a call, or its error with the name from the vectors.
fn result<T>(status: ratelimit_status, made: T) -> Result<T, Failure> {
    let name = match status {
        RATELIMIT_OK => return Ok(made),
        RATELIMIT_OUT_OF_RANGE => "out_of_range",
        RATELIMIT_DAMAGED => "damaged",
        RATELIMIT_NEWER_VERSION => "newer_version",
        RATELIMIT_TOO_MANY_KEYS => "too_many_keys",
        _ => "another error",
    };
    assert!(!text(ratelimit_last_error_message()).is_empty());
    Err(Failure { code: status as u64, name: name.to_owned(), field: text(ratelimit_last_error_field()), offset: None })
}

fn policy(policy: &Policy) -> ratelimit_policy {
    let (algorithm, limit, window_ms, refill) = match *policy {
        Policy::FixedWindow { limit, window_ms } => (1, limit, window_ms, 0),
        Policy::TokenBucket { capacity, refill, refill_period_ms } => (2, capacity, refill_period_ms, refill),
        Policy::SlidingWindow { limit, window_ms } => (3, limit, window_ms, 0),
    };
    ratelimit_policy { algorithm, limit, window_ms, refill }
}

fn with_key<T>(key: &Key, call: impl FnOnce(&ratelimit_key) -> T) -> T {
    let joined;
    let (bytes, kind) = match key {
        Key::Text(text) => (text.as_bytes(), 0),
        Key::Bytes(bytes) => (&**bytes, 0),
        Key::Parts(parts) => {
            joined = parts
                .iter()
                .flat_map(|part| [format!("{}:", part.len()).as_bytes(), part].concat())
                .collect::<Vec<_>>();
            (&*joined, 1)
        }
    };
    call(&ratelimit_key { bytes: bytes.as_ptr().cast(), length: bytes.len(), kind })
}

const NOTHING: ratelimit_decision = ratelimit_decision {
    kind: 0,
    policy: 0,
    limit: 0,
    remaining: 0,
    cost: 0,
    reserved: 0,
    reset_after_ms: 0,
    retry_after_ms: 0,
    at_ms: 0,
};

fn plain(made: &ratelimit_decision) -> Decision {
    Decision {
        kind: [Kind::Allowed, Kind::Denied, Kind::Saturated, Kind::ExceedsLimit][made.kind.unsigned_abs() as usize],
        policy: made.policy.into(),
        limit: made.limit.into(),
        remaining: made.remaining.into(),
        cost: made.cost.into(),
        reset_after_ms: made.reset_after_ms,
        retry_after_ms: Some(made.retry_after_ms).filter(|wait| *wait != RATELIMIT_NEVER),
        at_ms: made.at_ms,
        // SAFETY: it is a decision.
        blocked: unsafe { ratelimit_is_blocked(made) },
    }
}

fn given(made: &Decision) -> ratelimit_decision {
    let number = |number: u64| u32::try_from(number).expect("it is from a limiter");
    ratelimit_decision {
        kind: made.kind as i32,
        policy: number(made.policy),
        limit: number(made.limit),
        remaining: number(made.remaining),
        cost: number(made.cost),
        reserved: 0,
        reset_after_ms: made.reset_after_ms,
        retry_after_ms: made.retry_after_ms.unwrap_or(RATELIMIT_NEVER),
        at_ms: made.at_ms,
    }
}

impl Subject for C {
    type Limiter = Handle;

    fn make(&self, policies: &[Policy], max_identities: Option<u64>) -> Result<Handle, Failure> {
        let policies: Vec<_> = policies.iter().map(policy).collect();
        let mut handle = Handle { limiter: null_mut(), now_ms: Box::default() };
        let config = ratelimit_config {
            size: size_of::<ratelimit_config>(),
            policies: policies.as_ptr(),
            policy_count: policies.len(),
            max_identities: max_identities.unwrap_or(RATELIMIT_DEFAULT_MAX_IDENTITIES),
            clock: Some(stopped),
            clock_context: (&raw const *handle.now_ms).cast_mut().cast(),
            warning: None,
            warning_context: null_mut(),
            path: null(),
            path_length: 0,
            name: null(),
            name_length: 0,
            on_store_error: 0,
            deadline_ms: 0,
            store: null(),
            store_length: 0,
            increment: None,
            increment_context: null_mut(),
            refusal_memory_ms: 0,
            cluster: null(),
            options: null(),
            option_count: 0,
        };
        // SAFETY: the config is complete, and its clock is freed after the limiter.
        let status = unsafe { ratelimit_new(&config, &mut handle.limiter) };
        result(status, handle)
    }

    fn parse(&self, _: &str) -> Result<Parsed, Failure> {
        result(RATELIMIT_PANICKED, Parsed { policies: Vec::new(), canonical: String::new() })
    }
}

// SAFETY, for all calls below: the handle's limiter is live, and each other pointer is to a variable of its type.
#[allow(clippy::undocumented_unsafe_blocks, reason = "one comment for all")]
impl Limiter for Handle {
    fn check(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        let mut made = NOTHING;
        let status = with_key(key, |key| unsafe { ratelimit_check(self.limiter, key, cost, now_ms, &mut made) });
        result(status, made).map(|made| plain(&made))
    }

    fn check_many(&self, keys: &[Key], cost: u64, now_ms: u64) -> Result<Vec<Decision>, Failure> {
        self.now_ms.store(now_ms, Ordering::Relaxed);
        keys.iter().map(|key| self.check(key, cost, RATELIMIT_NOW)).collect()
    }

    fn peek(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        let mut made = NOTHING;
        let status = with_key(key, |key| unsafe { ratelimit_peek(self.limiter, key, cost, now_ms, &mut made) });
        result(status, made).map(|made| plain(&made))
    }

    fn remaining(&self, key: &Key, now_ms: u64) -> Result<u64, Failure> {
        let mut permits = 0;
        let status = with_key(key, |key| unsafe { ratelimit_remaining(self.limiter, key, now_ms, &mut permits) });
        result(status, permits.into())
    }

    fn refund(&self, key: &Key, decision: &Decision, now_ms: u64) -> Result<u64, Failure> {
        let (decision, mut permits) = (given(decision), 0);
        let call = |key: &_| unsafe { ratelimit_refund(self.limiter, key, &decision, now_ms, &mut permits) };
        let status = with_key(key, call);
        result(status, permits.into())
    }

    fn reset(&self, key: &Key) -> bool {
        let mut had_row = false;
        let status = with_key(key, |key| unsafe { ratelimit_reset(self.limiter, key, &mut had_row) });
        status == RATELIMIT_OK && had_row
    }

    fn sweep(&self, now_ms: u64) -> Result<u64, Failure> {
        let mut removed = 0;
        let status = unsafe { ratelimit_sweep(self.limiter, now_ms, &mut removed) };
        result(status, removed)
    }

    fn len(&self) -> u64 {
        let mut length = 0;
        assert_eq!(unsafe { ratelimit_len(self.limiter, &mut length) }, RATELIMIT_OK);
        length
    }

    fn stats(&self) -> Stats {
        let mut stats = ratelimit_stats_t { allowed: 0, denied: 0, saturated: 0, exceeds_limit: 0 };
        assert_eq!(unsafe { ratelimit_stats(self.limiter, &mut stats) }, RATELIMIT_OK);
        let ratelimit_stats_t { allowed, denied, saturated, exceeds_limit } = stats;
        Stats { allowed, denied, saturated, exceeds_limit }
    }

    fn clear(&self) {
        assert_eq!(unsafe { ratelimit_clear(self.limiter) }, RATELIMIT_OK);
    }

    /// Asks for the length first, as programs do, and once with a buffer that is too small by one.
    fn save(&self) -> Vec<u8> {
        let (mut needed, mut length) = (0, 7);
        assert_eq!(unsafe { ratelimit_save(self.limiter, null_mut(), 0, &mut needed) }, RATELIMIT_OK);
        let mut bytes = vec![b'#'; needed + 1];
        let buffer = bytes.as_mut_ptr().cast();
        let status = unsafe { ratelimit_save(self.limiter, buffer, needed - 1, &mut length) };
        assert_eq!((status, length), (RATELIMIT_BUFFER_TOO_SMALL, 7));
        assert!(bytes.iter().all(|byte| *byte == b'#'), "a failed call wrote");
        assert_eq!(unsafe { ratelimit_save(self.limiter, buffer, needed, &mut length) }, RATELIMIT_OK);
        assert_eq!((length, bytes.pop()), (needed, Some(b'#')));
        bytes
    }

    fn restore(&self, bytes: &[u8], now_ms: u64) -> Result<Restored, Failure> {
        let mut restored = ratelimit_restored { keys: 7, changed_policies: 7 };
        let (from, length) = (bytes.as_ptr().cast(), bytes.len());
        let status = unsafe { ratelimit_restore(self.limiter, from, length, now_ms, &mut restored) };
        assert!(status == RATELIMIT_OK || restored.keys == 7, "a failed call wrote");
        result(status, Restored { keys: restored.keys, changed_policies: restored.changed_policies })
    }
}

#[test]
fn the_vectors_of_saved_limiters_hold() {
    let report = Vectors::load_saved().expect("the vectors are there").drive(&C);
    println!("{report}");
    assert!(report.failures.is_empty(), "{} vectors failed, see above", report.failures.len());
    assert!(report.worlds(Way::Check) > 30, "hardly any world was run");
}

#[test]
fn arguments_that_are_wrong_are_named_and_the_result_is_optional() {
    let made = C.make(&[Policy::FixedWindow { limit: 2, window_ms: 1000 }], None).expect("the policy is valid");
    let ada = Key::Text("ada".to_owned());
    assert!(made.check(&ada, 2, 0).is_ok_and(|decision| decision.kind == Kind::Allowed));
    let saved = made.save();
    let (bytes, length, none) = (saved.as_ptr().cast(), saved.len(), null_mut());
    let field = || text(ratelimit_last_error_field());
    // SAFETY: the limiter is live, and each pointer is NULL or to what it says.
    unsafe {
        assert_eq!(ratelimit_save(made.limiter, none, 0, null_mut()), RATELIMIT_NULL_POINTER);
        assert_eq!(field(), "length");
        assert_eq!(ratelimit_save(made.limiter, none, 1, &mut 0), RATELIMIT_NULL_POINTER);
        assert_eq!(field(), "buffer");
        assert_eq!(ratelimit_restore(made.limiter, null(), 1, 0, null_mut()), RATELIMIT_NULL_POINTER);
        assert_eq!(field(), "bytes");
        assert_eq!(ratelimit_restore(made.limiter, null(), 0, 0, null_mut()), RATELIMIT_DAMAGED);
        assert_eq!((field().as_str(), made.remaining(&ada, 0)), ("", Ok(0)), "nothing has changed");
        assert_eq!(ratelimit_restore(null_mut(), bytes, length, 0, null_mut()), RATELIMIT_NULL_POINTER);
        made.clear();
        assert_eq!(ratelimit_restore(made.limiter, bytes, length, RATELIMIT_NOW, null_mut()), RATELIMIT_OK);
    }
    assert_eq!(made.remaining(&ada, 0), Ok(0));
}
