//! Policies.

use crate::failure::{Failure, guarded};
use crate::memory::{self, Buffer, Items, OutPtr};
use crate::status::ratelimit_status;
use core::ffi::{CStr, c_char};
use ratelimit_core::{Error, Field, Policy, PolicyData, Window};

/// The most policies that a limiter can have.
pub const RATELIMIT_MAX_POLICIES: usize = 4;

/// The algorithms. None has the value 0, so a zero-initialized policy is an error.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ratelimit_algorithm {
    /// `limit` permits in each window of `window_ms`. The first window starts at time 0. It needs the least memory, but
    /// up to twice the limit can pass around a window boundary.
    RATELIMIT_FIXED_WINDOW = 1,
    /// A bucket that holds `limit` permits, is full at first, and gains `refill` permits every `window_ms`, evenly
    /// distributed. After a pause a burst may pass. `limit` times `window_ms` is at most 2^52. If `refill` or
    /// `window_ms` is too large, the greatest valid rate that is not above theirs is used, to one part in a million.
    RATELIMIT_TOKEN_BUCKET = 2,
    /// At most `limit` permits in any period of `window_ms`. It is exact, but stores each allowed request. The smaller
    /// of `limit` and `window_ms` is at most 100,000.
    RATELIMIT_SLIDING_WINDOW = 3,
}

/// One rate limit: an algorithm with its parameters.
///
/// Create a calendar window ("10000/month") or a stepped sliding window ("sliding 1000000/day by minute") with
/// ratelimit_policies_from_text. You can change the limit of such a policy; copy its other fields unchanged.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ratelimit_policy {
    /// A ratelimit_algorithm.
    pub algorithm: i32,
    /// Permits in a window, or the capacity of a bucket: 0 to 2^32 - 1. With 0 no request passes.
    pub limit: u64,
    /// Length of a window, or of a bucket's refill period, in milliseconds: 1 to 31,622,400,000 (366 days). For
    /// a calendar month or year it is the length of the longest one.
    pub window_ms: u64,
    /// Permits that a bucket gains every window_ms: 1 to 2^32 - 1. A calendar or stepped window keeps an opaque value
    /// here, which ratelimit_policy_period and ratelimit_policy_step read. Other windows ignore it.
    /// Include it when you copy a policy: without it, a month is a plain window of 31 days.
    pub refill: u64,
}

impl From<&Policy> for ratelimit_policy {
    fn from(policy: &Policy) -> ratelimit_policy {
        let PolicyData { number, limit, window_ms, refill, .. } = policy.data();
        // The struct cannot grow, so a window's code goes into the field that windows do not use.
        let window = policy.window();
        let refill = if window.is_coded() { window_ms } else { refill.unwrap_or(0) };
        ratelimit_policy { algorithm: number.into(), limit, window_ms: window.length_ms(), refill }
    }
}

impl ratelimit_policy {
    /// Returns core's policy, without validation.
    fn to_core(self) -> Result<Policy, Failure> {
        if let Some(policy) = self.coded() {
            return Ok(policy);
        }
        let policy = self.with_window(self.window_ms).ok_or(Failure::Unknown {
            field: "policy.algorithm",
            value: self.algorithm.into(),
            known: "a ratelimit_algorithm, 1 to 3",
        })?;
        // Core would accept a code, but here it is a duration that is out of range.
        if policy.window().is_coded() {
            Field::WindowMs.judge(self.window_ms)?;
        }
        Ok(policy)
    }

    /// Returns the calendar or stepped policy, if `refill` holds the code of a window of this length. The header says
    /// that other windows ignore `refill`, so any other value is valid there.
    fn coded(self) -> Option<Policy> {
        let policy = self.with_window(self.refill)?;
        let window = policy.window();
        (window.is_coded() && window.length_ms() == self.window_ms).then_some(policy)
    }

    fn with_window(self, window_ms: u64) -> Option<Policy> {
        Policy::from_numbers(u8::try_from(self.algorithm).ok()?, self.limit, window_ms, self.refill)
    }
}

/// Reads an array of policies.
///
/// # Safety
/// A pointer that is not NULL points to `count` policies.
pub(crate) unsafe fn policies(
    pointer: *const ratelimit_policy,
    count: usize,
    fields: [&'static str; 2],
) -> Result<Vec<Policy>, Failure> {
    if count > RATELIMIT_MAX_POLICIES {
        return Err(Error::PolicyCount { count, offset: None }.into());
    }
    // SAFETY: the caller promises so many.
    let policies = unsafe { Items::new(pointer, count, fields) }?;
    policies.iter().map(ratelimit_policy::to_core).collect()
}

/// Parses a policy string.
///
/// # Safety
/// A pointer that is not NULL points to `length` bytes.
pub(crate) unsafe fn stack(text: *const c_char, length: usize) -> Result<Vec<Policy>, Failure> {
    // SAFETY: the caller promises so many.
    let bytes = unsafe { memory::bytes(text.cast(), length, ["text", "length"]) }?;
    Ok(Policy::parse_stack(&as_text(bytes))?)
}

/// Converts bytes to a string. Each invalid byte becomes `?`, which the grammar rejects, so core reports the right
/// offset.
pub(crate) fn as_text(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().map(|_| '?'));
    }
    text
}

/// Parses a policy string, such as "100/minute", "5/second; 10000/month", "sliding 30/10s" or "bucket 10 + 1/s".
///
/// - `text`: `length` bytes; it need not be NUL-terminated.
/// - `policies`: receives up to `capacity` policies; RATELIMIT_MAX_POLICIES is always enough.
/// - `count`: receives how many there are.
///
/// Fails with RATELIMIT_POLICY_SYNTAX, RATELIMIT_OUT_OF_RANGE, RATELIMIT_BUCKET_TOO_LARGE,
/// RATELIMIT_SLIDING_LOG_TOO_LONG, RATELIMIT_POLICY_COUNT (ratelimit_last_error_offset has the position in the string);
/// RATELIMIT_BUFFER_TOO_SMALL; RATELIMIT_NULL_POINTER, RATELIMIT_TOO_LONG.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_policies_from_text(
    text: *const c_char,
    length: usize,
    policies: *mut ratelimit_policy,
    capacity: usize,
    count: *mut usize,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires `length` bytes, room for `capacity` policies, and a count.
        let (policies, count, stack) = unsafe {
            let policies = OutPtr::several(policies, capacity, ["policies", "capacity"])?;
            (policies, OutPtr::new(count, "count")?, stack(text, length)?)
        };
        if stack.len() > capacity {
            return Err(Failure::BufferTooSmall { capacity, length: stack.len() });
        }
        for (index, policy) in stack.iter().enumerate() {
            // SAFETY: there is room for `capacity`, and there are no more.
            unsafe { policies.at(index) }.put(policy.into());
        }
        count.put(stack.len());
        Ok(())
    })
}

/// Formats policies as a policy string that always names the algorithm: "fixed 100/minute; sliding 5/30s".
/// ratelimit_policies_from_text parses it back to the same policies.
///
/// The policies are validated like those of ratelimit_new.
///
/// - `policies`: `count` of them.
/// - `buffer`: receives the text and a NUL; 256 bytes are always enough.
/// - `length`: receives the text's length, without the NUL; may be NULL.
///
/// Fails with RATELIMIT_OUT_OF_RANGE, RATELIMIT_BUCKET_TOO_LARGE, RATELIMIT_SLIDING_LOG_TOO_LONG,
/// RATELIMIT_POLICY_COUNT, RATELIMIT_UNKNOWN_VALUE; RATELIMIT_BUFFER_TOO_SMALL; RATELIMIT_NULL_POINTER.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_policies_to_text(
    policies: *const ratelimit_policy,
    count: usize,
    buffer: *mut c_char,
    capacity: usize,
    length: *mut usize,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires `count` policies.
        let stack = unsafe { self::policies(policies, count, ["policies", "count"]) }?;
        // SAFETY: the header requires `capacity` bytes.
        let buffer = unsafe { Buffer::new(buffer.cast(), capacity) }?;
        if stack.is_empty() {
            return Err(Error::PolicyCount { count, offset: None }.into());
        }
        let mut text = String::new();
        for policy in &stack {
            policy.validate()?;
            if !text.is_empty() {
                text.push_str("; ");
            }
            text.push_str(&policy.to_string());
        }
        let written = text.len();
        text.push('\0');
        buffer.put(text.as_bytes())?;
        // SAFETY: the header requires NULL or a length.
        unsafe { memory::put_if_wanted(length, written) }
        Ok(())
    })
}

/// Returns the period of a calendar window: "day", "week", "month" or "year". ratelimit_policies_to_text also gives its
/// start day and UTC offset.
///
/// The result is "" for other policies, including a day in UTC, and for NULL. It is never NULL. Do not free it.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_policy_period(policy: *const ratelimit_policy) -> *const c_char {
    // SAFETY: the header requires NULL or a policy.
    c_unit(if let Some(Window::Calendar { period, .. }) = unsafe { coded_window(policy) } { period.name() } else { "" })
}

/// Returns the step of a stepped sliding window: "second", "minute", "hour" or "day".
///
/// The result is "" for other policies and for NULL. It is never NULL. Do not free it.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_policy_step(policy: *const ratelimit_policy) -> *const c_char {
    // SAFETY: the header requires NULL or a policy.
    c_unit(if let Some(Window::Stepped { step, .. }) = unsafe { coded_window(policy) } { step.name() } else { "" })
}

/// # Safety
/// A pointer that is not NULL points to a policy.
unsafe fn coded_window(policy: *const ratelimit_policy) -> Option<Window> {
    // SAFETY: guaranteed by this function's safety contract.
    Some(unsafe { memory::read(policy, "policy") }.ok()?.coded()?.window())
}

/// Returns the name of a unit as a static C string.
fn c_unit(name: &str) -> *const c_char {
    const UNITS: [&CStr; 7] = [c"second", c"minute", c"hour", c"day", c"week", c"month", c"year"];
    UNITS.into_iter().find(|unit| unit.to_bytes() == name.as_bytes()).unwrap_or(c"").as_ptr()
}
