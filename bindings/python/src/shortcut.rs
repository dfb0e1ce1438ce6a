//! A fast path for in-memory `allow("key")` and `check("key")` that skips pyo3's argument parsing, which takes a sixth
//! of their time. All other calls fall through to the method that pyo3 generated.

#![allow(unsafe_code, reason = "CPython calls these functions directly")]

use crate::decision::Decision;
use crate::failure::str_of;
use crate::handle::Handle;
use crate::limiter::Limiter;
use crate::opening::Opened;
use pyo3::ffi::{self, Py_ssize_t, PyCFunctionFastWithKeywords as Method, PyObject};
use pyo3::panic::PanicException;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyCFunction, PyType};
use ratelimit_core::KeyRef;
use ratelimit_core::driver::InMemory;
use std::ffi::{CString, c_int};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::OnceLock;
use std::{mem, ptr, slice};

const FLAGS: c_int = ffi::METH_FASTCALL | ffi::METH_KEYWORDS;
const ALLOW: usize = 0;
const CHECK: usize = 1;
const SHARED_CHECK: usize = 2;

/// The methods that pyo3 generated, indexed by those constants.
static GENERAL: [OnceLock<Method>; 3] = [const { OnceLock::new() }; 3];

/// Replaces `allow` and `check` of `Limiter`, and the `check` that a shared limiter inherits.
pub(crate) fn install(py: Python<'_>) -> PyResult<()> {
    // The stable ABI exposes a method's function pointer only when the method is bound.
    let (base, class) = (py.get_type::<Handle>(), py.get_type::<Limiter>());
    let limiter = class.call1(("1/day",))?;
    replace::<ALLOW>(&class, "allow", &limiter)?;
    replace::<CHECK>(&class, "check", &limiter)?;
    replace::<SHARED_CHECK>(&base, "check", &limiter)
}

fn replace<const WHICH: usize>(class: &Bound<'_, PyType>, name: &str, limiter: &Bound<'_, PyAny>) -> PyResult<()> {
    let bound = class.getattr(name)?.call_method1("__get__", (limiter, class))?.cast_into::<PyCFunction>()?;
    // SAFETY: it is a function written in C, and this thread is attached.
    let found = unsafe { (ffi::PyCFunction_GetFlags(bound.as_ptr()), ffi::PyCFunction_GetFunction(bound.as_ptr())) };
    let (FLAGS, Some(general)) = found else { return Ok(()) };
    // SAFETY: the flags say that this is its true type.
    GENERAL[WHICH].get_or_init(|| unsafe { mem::transmute::<ffi::PyCFunction, Method>(general) });
    let (signature, doc) = (str_of(&bound.getattr("__text_signature__")?)?, str_of(&bound.getattr("__doc__")?)?);
    let text = format!("{name}{signature}\n--\n\n{doc}");
    let definition = Box::leak(Box::new(ffi::PyMethodDef {
        ml_name: CString::new(name)?.into_raw(),
        ml_meth: ffi::PyMethodDefPointer { PyCFunctionFastWithKeywords: call::<WHICH> },
        ml_flags: FLAGS,
        ml_doc: CString::new(text)?.into_raw(),
    }));
    // SAFETY: the definition is never freed. The result is a new reference, or null with an exception.
    let method =
        unsafe { Bound::from_owned_ptr_or_err(class.py(), ffi::PyDescr_NewMethod(class.as_type_ptr(), definition)) };
    class.setattr(name, method?)
}

/// pyo3 does not know here that the thread is attached, so a `Py` or `PyErr` that is dropped would not be freed.
unsafe extern "C" fn call<const WHICH: usize>(
    this: *mut PyObject,
    arguments: *const *mut PyObject,
    count: Py_ssize_t,
    keywords: *mut PyObject,
) -> *mut PyObject {
    // SAFETY: CPython calls a method in an attached thread, with an instance of its class, which is or extends `Handle`,
    // and `count` arguments, which live until it returns.
    unsafe {
        let py = Python::assume_attached();
        if count == 1
            && keywords.is_null()
            && let Some(limiter) =
                Borrowed::from_ptr(py, this).cast_unchecked::<Handle>().get().opening.if_open().and_then(Opened::plain)
            && let Some(key) = text(&Borrowed::from_ptr(py, *arguments))
        {
            return decide::<WHICH>(py, limiter, key);
        }
        GENERAL[WHICH].wait()(this, arguments, count, keywords)
    }
}

#[inline(always)]
fn decide<const WHICH: usize>(py: Python<'_>, limiter: InMemory<'_>, key: KeyRef<'_>) -> *mut PyObject {
    let run = || match WHICH {
        ALLOW => PyBool::new(py, limiter.check(key).is_allowed()).to_owned().into_ptr(),
        _ => Decision::object(py, limiter.check(key)).map_or_else(raise, Bound::into_ptr),
    };
    // The panic has printed its message.
    catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|_| raise(PanicException::new_err("panic in a check")))
}

/// Borrows a key that is a non-empty, exact `str` and encodes as UTF-8.
#[inline(always)]
fn text<'a>(given: &'a Bound<'_, PyAny>) -> Option<KeyRef<'a>> {
    let mut length = 0;
    // SAFETY: this thread is attached. A `str` keeps its UTF-8, of that length, as long as it lives.
    unsafe {
        if ffi::PyUnicode_CheckExact(given.as_ptr()) == 0 {
            return None;
        }
        let start = ffi::PyUnicode_AsUTF8AndSize(given.as_ptr(), &raw mut length);
        if start.is_null() {
            ffi::PyErr_Clear();
            return None;
        }
        (length > 0).then(|| KeyRef::plain(slice::from_raw_parts(start.cast(), length.cast_unsigned())))
    }
}

#[cold]
fn raise(error: PyErr) -> *mut PyObject {
    Python::attach(|py| error.restore(py));
    ptr::null_mut()
}
