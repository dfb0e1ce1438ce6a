//! Statuses.

use core::ffi::{CStr, c_char};

/// The result of a call. With any status except RATELIMIT_OK, the caller's memory is unchanged. A denied request has
/// the status RATELIMIT_OK: a denial is a decision, not an error.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ratelimit_status {
    /// The call succeeded.
    RATELIMIT_OK = 0,
    /// A number is out of range.
    RATELIMIT_OUT_OF_RANGE = 1,
    /// Not used in C, where milliseconds are integers. The numbers below 100 are the same in every language.
    RATELIMIT_NOT_WHOLE_MILLISECONDS = 2,
    /// The limit of a token bucket times its window_ms is above 2^52.
    RATELIMIT_BUCKET_TOO_LARGE = 3,
    /// A sliding window would have to store more than 100,000 requests for one key.
    RATELIMIT_SLIDING_LOG_TOO_LONG = 4,
    /// There is no policy, or there are more than RATELIMIT_MAX_POLICIES.
    RATELIMIT_POLICY_COUNT = 5,
    /// A policy string has a syntax error.
    RATELIMIT_POLICY_SYNTAX = 6,
    /// Not used in C, where arguments are integers.
    RATELIMIT_NOT_AN_INTEGER = 7,
    /// The value is not allowed for this field.
    RATELIMIT_MALFORMED = 8,
    /// The saved bytes are truncated or corrupt, or ratelimit_save did not write them.
    RATELIMIT_DAMAGED = 9,
    /// The saved bytes, or the file in config.path, have the format of a later version of the library.
    RATELIMIT_NEWER_VERSION = 10,
    /// The saved bytes have more keys than the limiter can store.
    RATELIMIT_TOO_MANY_KEYS = 11,
    /// The limiter was closed by ratelimit_close, so no call can wait for it.
    RATELIMIT_CLOSED = 12,
    /// Too many calls wait for permits of this limiter: the option max_waiters, by default 10,000.
    RATELIMIT_TOO_MANY_WAITERS = 13,
    /// A required pointer is NULL.
    RATELIMIT_NULL_POINTER = 100,
    /// A number is not a value of its enum.
    RATELIMIT_UNKNOWN_VALUE = 101,
    /// The `size` of a ratelimit_config or another struct is not one that this library knows.
    RATELIMIT_CONFIG_SIZE = 102,
    /// A length or count is larger than any memory.
    RATELIMIT_TOO_LONG = 103,
    /// The result does not fit into the caller's buffer.
    RATELIMIT_BUFFER_TOO_SMALL = 104,
    /// The limiter was freed.
    RATELIMIT_FREED = 105,
    /// The pointer is not one that ratelimit_new returned.
    RATELIMIT_NOT_A_LIMITER = 106,
    /// A bug in the library stopped the call. It may have taken its permits.
    RATELIMIT_PANICKED = 107,
    /// The limiter or its store does not support the operation, or this system does not support the file store.
    RATELIMIT_UNSUPPORTED = 108,
    /// An operating system error on the file store's directory or file. The message has the cause.
    RATELIMIT_FILE_ERROR = 109,
    /// The file in config.path was not written by this library, or for another limit.
    RATELIMIT_FOREIGN_FILE = 110,
    /// The file in config.path is in use by processes that cannot share a lock with this one.
    RATELIMIT_FILE_IN_USE = 111,
    /// The store did not become ready within the timeout of ratelimit_ready, or did not answer ratelimit_usage, or no
    /// thread could be started for an asynchronous call. The message has the cause.
    RATELIMIT_NOT_READY = 112,
}

/// Returns a short English description of a status, even an unknown one. Never NULL. Do not free it.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C" fn ratelimit_status_text(status: i32) -> *const c_char {
    text(status).as_ptr()
}

const fn text(status: i32) -> &'static CStr {
    match status {
        0 => c"ok",
        1 => c"a number is out of range",
        2 => c"a duration is not a whole number of milliseconds",
        3 => c"a token bucket is too large",
        4 => c"a sliding window's log is too long",
        5 => c"too few or too many policies",
        6 => c"the text of a policy does not follow the grammar",
        7 => c"a value is not an integer",
        8 => c"a value is not allowed for its field",
        9 => c"the saved limiter is damaged",
        10 => c"the saved limiter has a newer format",
        11 => c"the saved limiter has too many keys",
        12 => c"the limiter is closed",
        13 => c"too many calls wait",
        100 => c"a pointer is NULL",
        101 => c"a number is not in its enum",
        102 => c"the size of a struct is unknown",
        103 => c"a length is larger than any memory",
        104 => c"the buffer is too small",
        105 => c"the limiter was freed",
        106 => c"the pointer is not a limiter",
        107 => c"a bug in the library stopped the call",
        108 => c"the function is not supported here",
        109 => c"the folder or its file cannot be used",
        110 => c"the file is not one of this limit",
        111 => c"the file is in use",
        112 => c"the store is not ready",
        _ => c"unknown status",
    }
}
