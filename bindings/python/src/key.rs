//! Keys from Python: a string, an integer, bytes, a UUID, or a tuple of these.

use crate::exit;
use crate::failure::{items, wrong_type};
use crate::warning;
use pyo3::exceptions::{PyMemoryError, PyTypeError};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyBool, PyByteArray, PyBytes, PyInt, PyMemoryView, PyString, PyTuple, PyType};
use ratelimit_core::{AsKey, Key, KeyRef};
use std::borrow::Cow;
use std::hint::black_box;
use std::sync::atomic::{AtomicBool, Ordering};

/// Allocations up to this size are assumed to succeed.
const SMALL: usize = 1 << 20;

const PART: &str = "str, int, bytes, bytearray, memoryview or UUID";
const KEY: &str = "str, int, bytes, bytearray, memoryview, UUID or a tuple of these";

static UUID: PyOnceLock<Py<PyType>> = PyOnceLock::new();

/// Calls `run` with the key. A value of another type is a `TypeError`.
///
/// Most keys are strings, which bypass `GivenKey`: moving one causes a store-forwarding stall that costs a quarter of
/// the time of `allow`.
#[inline(always)]
pub(crate) fn with<R>(given: &Bound<'_, PyAny>, run: impl Fn(KeyRef<'_>) -> PyResult<R>) -> PyResult<R> {
    match text(given) {
        Some(text) => {
            if text.bytes().is_empty() {
                warn_of_empty_key(given.py());
            }
            run(text)
        }
        None => run(GivenKey::read(given)?.as_key()),
    }
}

/// Warns once per process: an empty key often means a missing header or user.
#[cold]
pub(crate) fn warn_of_empty_key(py: Python<'_>) {
    static HAS_WARNED: AtomicBool = AtomicBool::new(false);
    if !HAS_WARNED.swap(true, Ordering::Relaxed) {
        warning::log(py, "empty_key", "the key is empty; all requests with an empty key share one limit");
    }
}

/// Borrows a key that is a string.
#[inline]
pub(crate) fn text<'a>(given: &'a Bound<'_, PyAny>) -> Option<KeyRef<'a>> {
    let text = given.cast::<PyString>().ok()?;
    text.to_str().ok().map(|text| KeyRef::plain(text.as_bytes()))
}

/// The key of a call. Strings and bytes are borrowed from their Python objects.
pub(crate) enum GivenKey<'a> {
    Plain(Cow<'a, [u8]>),
    Parts(Key),
}

impl<'a> GivenKey<'a> {
    /// Reads a key. A value of another type is a `TypeError`.
    pub(crate) fn read(given: &'a Bound<'_, PyAny>) -> PyResult<GivenKey<'a>> {
        exit::protect_thread();
        if let Some(bytes) = bytes(given)? {
            return Ok(GivenKey::Plain(bytes));
        }
        let Ok(tuple) = given.cast::<PyTuple>() else {
            return Err(match given.is_none() {
                true => PyTypeError::new_err(format!("key is None: is a header or a user missing? It must be {KEY}")),
                false => wrong_type("key", given, KEY),
            });
        };
        let parts: Vec<_> = tuple.iter().collect();
        let read = |part| bytes(part)?.ok_or_else(|| wrong_type("a part of key", part, PART));
        let parts = parts.iter().map(read).collect::<PyResult<Vec<_>>>()?;
        // Doubled, because the buffer of the joined key may be reallocated once.
        ensure_memory(parts.iter().fold(0_usize, |sum, part| sum.saturating_add(part.len())).saturating_mul(2))?;
        Ok(GivenKey::Parts(Key::parts(&parts)))
    }
}

impl AsKey for GivenKey<'_> {
    #[inline]
    fn as_key(&self) -> KeyRef<'_> {
        match self {
            GivenKey::Plain(bytes) => KeyRef::plain(bytes),
            GivenKey::Parts(key) => key.as_key(),
        }
    }
}

/// Returns the items of a list of keys.
pub(crate) fn many<'py>(keys: &Bound<'py, PyAny>) -> PyResult<Vec<Bound<'py, PyAny>>> {
    if is_single_key(keys) {
        return Err(wrong_type("keys", keys, "a list of keys"));
    }
    items("keys", keys, "a list of keys")?.collect()
}

/// Returns whether a value is a single key, even though it is iterable.
fn is_single_key(given: &Bound<'_, PyAny>) -> bool {
    given.is_instance_of::<PyString>()
        || given.is_instance_of::<PyBytes>()
        || given.is_instance_of::<PyByteArray>()
        || given.is_instance_of::<PyMemoryView>()
}

/// Returns the bytes of a string, an integer's digits, a UUID's string or a bytes-like object; `None` for any other type.
fn bytes<'a>(given: &'a Bound<'_, PyAny>) -> PyResult<Option<Cow<'a, [u8]>>> {
    if let Ok(text) = given.cast::<PyString>() {
        return utf8(text).map(Some);
    }
    if let Ok(bytes) = given.cast::<PyBytes>() {
        return Ok(Some(Cow::Borrowed(bytes.as_bytes())));
    }
    if let Ok(bytes) = given.cast::<PyByteArray>() {
        ensure_memory(bytes.len())?;
        return Ok(Some(Cow::Owned(bytes.to_vec())));
    }
    if given.is_instance_of::<PyMemoryView>() {
        let bytes = given.call_method0(intern!(given.py(), "tobytes"))?;
        return copied(&bytes).map(Some);
    }
    if given.is_instance_of::<PyInt>() && !given.is_instance_of::<PyBool>() {
        // Uses `int.__repr__`, because a subclass such as an enum overrides it.
        let digits = given.py().get_type::<PyInt>().call_method1(intern!(given.py(), "__repr__"), (given,))?;
        return Ok(Some(Cow::Owned(digits.extract::<String>()?.into_bytes())));
    }
    if !given.is_instance_of::<PyTuple>() && given.is_instance(UUID.import(given.py(), "uuid", "UUID")?)? {
        return Ok(Some(Cow::Owned(utf8(&given.str()?)?.into_owned())));
    }
    Ok(None)
}

/// Returns a string's UTF-8. Each surrogate becomes U+FFFD.
pub(crate) fn utf8<'a>(text: &'a Bound<'_, PyString>) -> PyResult<Cow<'a, [u8]>> {
    if let Ok(text) = text.to_str() {
        return Ok(Cow::Borrowed(text.as_bytes()));
    }
    let py = text.py();
    // Uses `str.encode`, because the fast path also ignores a subclass's override.
    let encode = py.get_type::<PyString>().getattr(intern!(py, "encode"))?;
    let encoded = encode.call1((text, intern!(py, "utf-8"), intern!(py, "surrogatepass")))?;
    let mut bytes = copied(&encoded)?.into_owned();
    for at in 1..bytes.len() {
        // Only the three bytes of a surrogate begin with 0xED and a byte above 0x9F.
        if bytes[at - 1] == 0xED && bytes[at] > 0x9F {
            bytes[at - 1..at + 2].copy_from_slice("\u{FFFD}".as_bytes());
        }
    }
    Ok(Cow::Owned(bytes))
}

/// Copies the bytes of a temporary object.
fn copied<'a>(given: &Bound<'_, PyAny>) -> PyResult<Cow<'a, [u8]>> {
    let bytes = given.cast::<PyBytes>()?.as_bytes();
    ensure_memory(bytes.len())?;
    Ok(Cow::Owned(bytes.to_vec()))
}

/// Raises a `MemoryError` if this many bytes cannot be allocated. A failed Rust allocation would abort the process.
fn ensure_memory(bytes: usize) -> PyResult<()> {
    let mut probe = Vec::<u8>::new();
    let reserved = if bytes > SMALL { probe.try_reserve_exact(bytes) } else { Ok(()) };
    // Otherwise the compiler removes the allocation, because nothing is written to it.
    black_box(&probe);
    reserved.map_err(|_| PyMemoryError::new_err("no memory for a key of this length"))
}
