//! The hot calls as raw Node-API callbacks. The overhead of a `#[napi]` function is several times that of a check.

#![allow(unsafe_code, reason = "raw calls of Node-API, each with its reason")]

use crate::bytes;
use napi::bindgen_prelude::Object;
use napi::sys::{self, TypedarrayType, napi_callback_info, napi_env, napi_value};
use napi::{Env, JsValue, check_status};
use napi_derive::napi;
use ratelimit_javascript::{BATCH, Engine, Failure, Result, SLOTS, Slots, State, hot};
use std::cell::Cell;
use std::ffi::{CStr, c_void};
use std::mem::MaybeUninit;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::ptr::null_mut;

/// The external memory reported to the garbage collector per limiter: about the size of an empty one.
const LIMITER_BYTES: i64 = 16 << 10;
/// Most keys of a batch have at most this many bytes.
const USUAL: usize = 64;

type Callback = unsafe extern "C" fn(napi_env, napi_callback_info) -> napi_value;

/// The state of the callbacks. It lives as long as the slots array, which each of them references.
struct Data {
    engine: Engine,
    slots: *mut Slots,
    /// Bytes that were reported to the garbage collector.
    weight: Cell<i64>,
}

/// Defines the callback of a hot call, which takes a key or nothing.
macro_rules! callback {
    ($call:path) => {{
        unsafe extern "C" fn callback(env: napi_env, info: napi_callback_info) -> napi_value {
            // SAFETY: `connect` created this function.
            let (data, [key], count) = unsafe { arguments(env, info) };
            data.run(|state, slots| match count {
                0 => $call(state, &[], slots),
                _ => bytes::with(
                    env,
                    key,
                    #[inline(always)]
                    |bytes| $call(state, bytes.ok_or_else(no_key)?, slots),
                ),
            })
        }
        callback
    }};
}

const CALLBACKS: [(&CStr, Callback); 9] = [
    (c"check", callback!(hot::check)),
    (c"peek", callback!(hot::peek)),
    (c"remaining", callback!(hot::remaining)),
    (c"consume", callback!(hot::consume)),
    (c"concurrency", callback!(hot::concurrency)),
    (c"poll", callback!(hot::poll)),
    (c"events", callback!(hot::events)),
    (c"checkMany", check_many),
    (c"weigh", weigh),
];

/// Returns the hot calls of an engine, and their `slots`.
#[napi]
pub fn connect<'env>(env: &'env Env, engine: &Engine) -> napi::Result<Object<'env>> {
    let (calls, env) = (Object::new(env)?, env.raw());
    let (mut memory, mut buffer, mut slots, mut function) = (null_mut(), null_mut(), null_mut(), null_mut());
    // SAFETY: every out-pointer is to a live value. The memory is zeroed, which is a valid number in each slot.
    unsafe {
        check_status!(sys::napi_create_arraybuffer(env, size_of::<Slots>(), &raw mut memory, &raw mut buffer))?;
        let kind = TypedarrayType::float64_array;
        check_status!(sys::napi_create_typedarray(env, kind, SLOTS, buffer, 0, &raw mut slots))?;
        let data = Data { engine: engine.clone(), slots: memory.cast(), weight: Cell::new(0) };
        let data = Box::into_raw(Box::new(data)).cast();
        check_status!(sys::napi_add_finalizer(env, slots, data, Some(end), null_mut(), null_mut()))?;
        let set = |object, name: &CStr, value| sys::napi_set_named_property(env, object, name.as_ptr(), value);
        for (name, call) in CALLBACKS {
            let length = name.count_bytes().cast_signed();
            check_status!(sys::napi_create_function(env, name.as_ptr(), length, Some(call), data, &raw mut function))?;
            check_status!(set(function, c"slots", slots))?;
            check_status!(set(calls.raw(), name, function))?;
        }
        check_status!(set(calls.raw(), c"slots", slots))?;
    }
    Ok(calls)
}

/// Returns the state of a callback, its first `N` arguments and how many of those were passed.
///
/// # Safety
///
/// The function must have been created by `connect`.
#[inline(always)]
unsafe fn arguments<'a, const N: usize>(env: napi_env, info: napi_callback_info) -> (&'a Data, [napi_value; N], usize) {
    let (mut count, mut values, mut data) = (N, [null_mut(); N], null_mut());
    // SAFETY: there is room for as many values as are asked for, and the data lives as long as the function.
    unsafe {
        sys::napi_get_cb_info(env, info, &raw mut count, values.as_mut_ptr(), null_mut(), &raw mut data);
        (&*data.cast(), values, count.min(N))
    }
}

impl Data {
    /// Runs a hot call, and converts a panic into an error.
    #[inline(always)]
    fn run(&self, call: impl FnOnce(&mut State, &mut Slots) -> Result<f64>) -> napi_value {
        // SAFETY: the array lives, and no JavaScript runs until the call ends.
        let (slots, state) = (unsafe { &mut *self.slots }, &mut self.engine.state());
        let outcome = catch_unwind(AssertUnwindSafe(|| call(state, slots))).unwrap_or_else(|panic| {
            let text = panic.downcast_ref::<&str>().copied().or(panic.downcast_ref::<String>().map(String::as_str));
            Err(Failure::bug(text.unwrap_or("it panicked")))
        });
        hot::finish(state, outcome, slots);
        null_mut()
    }

    fn report(&self, env: napi_env, limiters: usize) {
        let weight = LIMITER_BYTES * i64::try_from(limiters).unwrap_or(0);
        // Errors are ignored, because this is only a hint to the garbage collector.
        let _ = Env::from_raw(env).adjust_external_memory(weight - self.weight.replace(weight));
    }
}

/// Checks a batch. Each key is a separate argument, because reading array elements through Node-API is slow.
unsafe extern "C" fn check_many(env: napi_env, info: napi_callback_info) -> napi_value {
    // SAFETY: `connect` created this function.
    let (data, values, count) = unsafe { arguments::<BATCH>(env, info) };
    data.run(|state, slots| {
        let (values, mut ends, mut long) = (&values[..count], [0; BATCH], Vec::new());
        let mut room = [const { MaybeUninit::uninit() }; BATCH * USUAL];
        let bytes = match bytes::all(env, values, &mut ends, &mut room) {
            Some(bytes) => bytes,
            None => {
                for (value, end) in values.iter().zip(&mut ends) {
                    *end = bytes::append(env, *value, &mut long).then_some(long.len()).ok_or_else(no_key)?;
                }
                &long
            }
        };
        let (mut keys, mut from) = ([&[][..]; BATCH], 0);
        for (key, end) in keys.iter_mut().zip(&ends[..count]) {
            (*key, from) = (&bytes[from..*end], *end);
        }
        hot::check_many(state, &keys[..count], slots)
    })
}

/// Tells the garbage collector about new or removed limiters.
unsafe extern "C" fn weigh(env: napi_env, info: napi_callback_info) -> napi_value {
    // SAFETY: `connect` created this function.
    let (data, [], _) = unsafe { arguments(env, info) };
    data.report(env, data.engine.limiters());
    null_mut()
}

/// The finalizer. It runs when the thread exits, or when a test runner drops its copy of the package.
unsafe extern "C" fn end(env: napi_env, data: *mut c_void, _: *mut c_void) {
    // SAFETY: `connect` allocated the box, this runs once, and none of its callbacks is left.
    unsafe { Box::from_raw(data.cast::<Data>()) }.report(env, 0);
}

fn no_key() -> Failure {
    Failure::bug("a key is neither text nor bytes")
}
