//! Batches of keys and decisions as numpy arrays, without copying.

use crate::exit;
use crate::failure::{raise_call, str_of};
use numpy::{IntoPyArray, PyArray1, PyArrayMethods, PyReadonlyArray1};
use pyo3::exceptions::{PyTypeError, PyValueError};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use ratelimit_any::Handle;
use ratelimit_core::KeyRef;

/// The `retry_after_ms` in an array when waiting cannot help.
pub(crate) const NEVER: u64 = u64::MAX;

const RULE: &str = "must be of one dimension and of dtype S or uint64";

/// The result of `check_many` for a numpy array of keys: one array per field, in the order of the keys.
#[pyclass(frozen, get_all, module = "ratelimit")]
#[derive(Debug)]
pub(crate) struct DecisionArrays {
    /// Whether the permits were taken; of dtype bool.
    allowed: Py<PyArray1<bool>>,
    /// Whether the key is blocked; of dtype bool.
    blocked: Py<PyArray1<bool>>,
    /// The outcome, as an index into `KINDS`; of dtype uint8.
    kind: Py<PyArray1<u8>>,
    /// The index of the deciding policy; of dtype uint8.
    policy: Py<PyArray1<u8>>,
    /// The limit or capacity of the deciding policy; of dtype uint32.
    limit: Py<PyArray1<u32>>,
    /// The permits still available; of dtype uint32.
    remaining: Py<PyArray1<u32>>,
    /// The milliseconds until `remaining` next increases; of dtype uint64.
    reset_after_ms: Py<PyArray1<u64>>,
    /// The milliseconds until a retry can succeed, or `NEVER`; of dtype uint64.
    retry_after_ms: Py<PyArray1<u64>>,
    /// The time of the decision in milliseconds; of dtype uint64.
    at_ms: Py<PyArray1<u64>>,
    /// The number of permits requested for each key.
    cost: u64,
}

#[pymethods]
impl DecisionArrays {
    fn __len__(&self, py: Python<'_>) -> PyResult<usize> {
        self.allowed.bind(py).len()
    }

    fn __repr__(&self, py: Python<'_>) -> PyResult<String> {
        Ok(format!("<DecisionArrays of {} decisions>", self.__len__(py)?))
    }
}

/// Fixed-length keys, contiguous in memory.
pub(crate) struct KeyArray<'py> {
    bytes: PyReadonlyArray1<'py, u8>,
    /// The length of each key in bytes, at least 1.
    length: usize,
    /// Whether trailing zero bytes are padding, as in numpy's dtype S.
    padded: bool,
}

impl<'py> KeyArray<'py> {
    /// Borrows an array's keys. No Python code may run until this is dropped: it could reallocate the array.
    pub(crate) fn read(array: &Array<'py>) -> PyResult<KeyArray<'py>> {
        let Array { numpy, array } = array;
        let dtype = array.getattr("dtype")?;
        let (kind, length) =
            (dtype.getattr("kind")?.extract::<char>()?, dtype.getattr("itemsize")?.extract::<usize>()?);
        let padded = match (kind, length) {
            ('S', 1..) => true,
            ('u', 8) => false,
            _ => return Err(PyTypeError::new_err(format!("keys is an array of dtype {}, {RULE}", str_of(&dtype)?))),
        };
        if array.getattr("ndim")?.extract::<usize>()? != 1 {
            return Err(PyValueError::new_err(format!(
                "keys is an array of shape {}, {RULE}",
                str_of(&array.getattr("shape")?)?
            )));
        }
        // Neither step copies an array that is already contiguous and little-endian.
        let ordered = if padded { array.clone() } else { little_endian(array)? };
        let whole = numpy.call_method1("ascontiguousarray", (ordered,))?;
        let bytes = whole.call_method1("view", ("u1",))?.cast_into::<PyArray1<u8>>()?;
        Ok(KeyArray { bytes: bytes.try_readonly()?, length, padded })
    }

    fn keys(&self) -> PyResult<impl Iterator<Item = KeyRef<'_>>> {
        let bytes = self.bytes.as_slice().map_err(|_| PyValueError::new_err(format!("keys {RULE}")))?;
        Ok(bytes.chunks_exact(self.length).map(|key| KeyRef::plain(if self.padded { unpadded(key) } else { key })))
    }
}

fn unpadded(key: &[u8]) -> &[u8] {
    let length = key.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    &key[..length]
}

/// An exact `ndarray`, with the numpy module.
pub(crate) struct Array<'py> {
    numpy: Bound<'py, PyAny>,
    array: Bound<'py, PyAny>,
}

/// Returns the value as an exact `ndarray`, or `None` if it is not an array. No value is an array if numpy has not been
/// imported, or while another thread is still importing it.
pub(crate) fn as_array<'py>(given: &Bound<'py, PyAny>) -> PyResult<Option<Array<'py>>> {
    exit::protect_thread();
    let py = given.py();
    let modules = py.import(intern!(py, "sys"))?.getattr(intern!(py, "modules"))?.cast_into::<PyDict>()?;
    let Some(numpy) = modules.get_item(intern!(py, "numpy"))?.filter(|numpy| !numpy.is_none()) else {
        return Ok(None);
    };
    let array = match numpy.getattr_opt(intern!(py, "ndarray"))? {
        Some(class) if given.is_exact_instance(&class) => given.clone(),
        Some(class) if given.is_instance(&class)? => numpy.call_method1("asarray", (given,))?,
        _ => return Ok(None),
    };
    Ok(Some(Array { numpy, array }))
}

/// Converts an array to little-endian `uint64`.
fn little_endian<'py>(given: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    let options = PyDict::new(given.py());
    options.set_item("copy", false)?;
    given.call_method("astype", ("<u8",), Some(&options))
}

/// Checks each key of an array.
pub(crate) fn check_many(limiter: &Handle, array: &KeyArray<'_>, cost: u64) -> PyResult<DecisionArrays> {
    let py = array.bytes.py();
    let keys: Vec<KeyRef<'_>> = array.keys()?.collect();
    let decisions = limiter.check_many(&keys, cost).wait().map_err(|error| raise_call(py, &error))?;
    macro_rules! column {
        ($value:expr) => {
            decisions.iter().map($value).collect::<Vec<_>>().into_pyarray(py).unbind()
        };
    }
    Ok(DecisionArrays {
        allowed: column!(|decision| decision.is_allowed()),
        blocked: column!(|decision| decision.blocked),
        kind: column!(|decision| decision.kind as u8),
        policy: column!(|decision| decision.policy),
        limit: column!(|decision| decision.limit),
        remaining: column!(|decision| decision.remaining),
        reset_after_ms: column!(|decision| decision.reset_after_ms),
        retry_after_ms: column!(|decision| decision.retry_after_ms.unwrap_or(NEVER)),
        at_ms: column!(|decision| decision.at_ms),
        cost,
    })
}

/// Returns the memory address from which `check_many` reads an array's keys, so tests can detect a copy.
#[pyfunction]
#[pyo3(name = "_address_of")]
pub(crate) fn address_of(keys: &Bound<'_, PyAny>) -> PyResult<Option<usize>> {
    let Some(array) = as_array(keys)? else {
        return Ok(None);
    };
    let array = KeyArray::read(&array)?;
    let first = array.keys()?.next();
    Ok(first.map(|key| key.bytes().as_ptr().addr()))
}
