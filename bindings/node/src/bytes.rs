//! Reads the bytes of a key from JavaScript: a string as UTF-8, or a `Uint8Array`.

#![allow(unsafe_code, reason = "raw calls of Node-API, each with its reason")]

use napi::sys::{self as napi_sys, TypedarrayType, napi_env, napi_value};
use std::mem::MaybeUninit;
use std::ptr::null_mut;

/// Strings up to this length need no allocation.
const ROOM: usize = 256;
/// Bytes that Node may leave unused at the end: it never writes a partial character, and it adds a NUL.
const LEFT: usize = 4;

/// Calls `run` with the bytes of a value, or with `None` if it is neither a string nor bytes. `run` must not call into
/// JavaScript.
#[inline]
pub(crate) fn with<R>(env: napi_env, value: napi_value, run: impl FnOnce(Option<&[u8]>) -> R) -> R {
    let mut room = [const { MaybeUninit::uninit() }; ROOM];
    match ascii(env, value, &mut room) {
        Some(bytes) => run(Some(bytes)),
        None => with_any(env, value, run),
    }
}

/// Appends the bytes of a value. Returns false if it is neither a string nor bytes.
#[inline]
pub(crate) fn append(env: napi_env, value: napi_value, to: &mut Vec<u8>) -> bool {
    to.reserve(ROOM);
    let short = to.spare_capacity_mut().first_chunk_mut().and_then(|room| ascii(env, value, room)).map(<[u8]>::len);
    let Some(length) = short else {
        return with_any(env, value, |bytes| bytes.map(|bytes| to.extend_from_slice(bytes)).is_some());
    };
    // SAFETY: that many bytes have just been written there.
    unsafe { to.set_len(to.len() + length) };
    true
}

/// Concatenates short ASCII strings, converting them in one pass, and records where each ends. Returns `None` if they
/// do not fit or one is not ASCII.
#[inline]
pub(crate) fn all<'a, const MANY: usize>(
    env: napi_env,
    values: &[napi_value],
    ends: &mut [usize],
    bytes: &'a mut [MaybeUninit<u8>; MANY],
) -> Option<&'a [u8]> {
    let (mut units, mut end) = ([const { MaybeUninit::<u16>::uninit() }; MANY], 0);
    for (value, to) in values.iter().zip(ends) {
        let (room, mut length) = (&mut units[end..], 0);
        // SAFETY: Node writes at most as much as there is room for.
        let status = unsafe {
            napi_sys::napi_get_value_string_utf16(env, *value, room.as_mut_ptr().cast(), room.len(), &raw mut length)
        };
        // If the buffer is full, the string may have been truncated.
        if status != 0 || length + 1 >= room.len() {
            return None;
        }
        end += length;
        *to = end;
    }
    // SAFETY: Node has written that many units, without a gap.
    narrow(unsafe { std::slice::from_raw_parts(units.as_ptr().cast(), end) }, bytes)
}

/// Returns the bytes of a short ASCII string. Node copies UTF-16 faster than it encodes UTF-8.
#[inline]
fn ascii(env: napi_env, value: napi_value, room: &mut [MaybeUninit<u8>; ROOM]) -> Option<&[u8]> {
    let (mut units, mut length) = ([const { MaybeUninit::<u16>::uninit() }; ROOM], 0);
    let to = units.as_mut_ptr().cast();
    // SAFETY: Node writes at most as much as there is room for.
    let status = unsafe { napi_sys::napi_get_value_string_utf16(env, value, to, ROOM, &raw mut length) };
    // If the buffer is full, the string may have been truncated.
    if status != 0 || length >= ROOM - 1 {
        return None;
    }
    // SAFETY: Node has written that many units.
    narrow(unsafe { std::slice::from_raw_parts(units.as_ptr().cast(), length) }, room)
}

/// Converts UTF-16 to bytes; `None` if not all characters are ASCII.
#[inline]
fn narrow<'a>(units: &[u16], room: &'a mut [MaybeUninit<u8>]) -> Option<&'a [u8]> {
    let mut all = 0;
    for (byte, unit) in room.iter_mut().zip(units) {
        all |= *unit;
        byte.write(unit.to_le_bytes()[0]);
    }
    // SAFETY: so many bytes have just been written.
    (all < 0x80).then(|| unsafe { std::slice::from_raw_parts(room.as_ptr().cast(), units.len()) })
}

#[cold]
fn with_any<R>(env: napi_env, value: napi_value, run: impl FnOnce(Option<&[u8]>) -> R) -> R {
    let mut room = [const { MaybeUninit::uninit() }; ROOM];
    match write(env, value, &mut room) {
        Some(bytes) if bytes.len() < ROOM - LEFT => run(Some(bytes)),
        Some(_) => run(long(env, value).as_deref()),
        None => run(array(env, value)),
    }
}

/// Writes as much of a string as fits, as UTF-8, and returns it. Returns `None` if the value is not a string.
#[inline]
fn write(env: napi_env, value: napi_value, room: &mut [MaybeUninit<u8>]) -> Option<&[u8]> {
    let mut length = 0;
    // SAFETY: Node writes at most as much as there is room for.
    let status = unsafe {
        let to = room.as_mut_ptr().cast();
        napi_sys::napi_get_value_string_utf8(env, value, to, room.len(), &raw mut length)
    };
    // SAFETY: Node has written that many bytes.
    (status == 0).then(|| unsafe { std::slice::from_raw_parts(room.as_ptr().cast(), length) })
}

#[cold]
fn long(env: napi_env, value: napi_value) -> Option<Vec<u8>> {
    let mut length = 0;
    // SAFETY: without a buffer Node only returns the length.
    let status = unsafe { napi_sys::napi_get_value_string_utf8(env, value, null_mut(), 0, &raw mut length) };
    let mut bytes: Vec<u8> = Vec::with_capacity(if status == 0 { length } else { 0 } + 1);
    let written = write(env, value, bytes.spare_capacity_mut())?;
    Some(written.to_vec())
}

fn array<'a>(env: napi_env, value: napi_value) -> Option<&'a [u8]> {
    let (mut kind, mut length, mut data) = (-1, 0, null_mut());
    // SAFETY: every out-pointer is to a live value.
    let status = unsafe {
        let out = (&raw mut kind, &raw mut length, &raw mut data);
        napi_sys::napi_get_typedarray_info(env, value, out.0, out.1, out.2, null_mut(), null_mut())
    };
    if status != 0 || kind != TypedarrayType::uint8_array {
        return None;
    }
    if length == 0 {
        return Some(&[]);
    }
    // SAFETY: the array has that many bytes. No JavaScript runs until the call ends, and JavaScript passes no array
    // with shared memory.
    Some(unsafe { std::slice::from_raw_parts(data.cast(), length) })
}
