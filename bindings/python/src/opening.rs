//! The state of a limiter, which a subclass with its own `__init__` opens only after `__new__`.

use crate::failure::str_of;
use crate::fork::ForkWarner;
use crate::handle::Handle;
use crate::{exit, options, policy, testing};
use pyo3::exceptions::PyTypeError;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyTuple, PyType};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

/// An open limiter.
#[derive(Debug)]
pub(crate) struct Opened {
    pub(crate) handle: ratelimit_any::Handle,
    pub(crate) warner: Arc<ForkWarner>,
    /// The options that reopen this limiter in another process, or the reason why it cannot be pickled.
    pub(crate) portable: Result<Py<PyDict>, &'static str>,
    pub(crate) lockout_ms: Option<u64>,
    pub(crate) has_clock: bool,
}

impl Opened {
    pub(crate) fn new(policies: &Bound<'_, PyAny>, options: &Bound<'_, PyDict>) -> PyResult<Opened> {
        let policies = policy::stack(policies)?;
        let handle = options::read(options)?.open(&policies).map_err(|error| options::failed(options.py(), &error))?;
        let portable = handle.why_not_portable().map_or_else(|| Ok(options.clone().unbind()), Err);
        let lockout_ms = options.get_item("lockout_ms")?.map(|ms| ms.extract()).transpose()?;
        let is_shared = handle.is_shared();
        let has_clock = options.contains(intern!(options.py(), "clock"))?;
        testing::register(&handle, has_clock);
        Ok(Opened { warner: Arc::new(ForkWarner::new(is_shared)), handle, portable, lockout_ms, has_clock })
    }

    /// Returns a copy that uses another handle to the same counters.
    pub(crate) fn with_handle(&self, py: Python<'_>, handle: ratelimit_any::Handle) -> Opened {
        let portable = self.portable.as_ref().map(|options| options.clone_ref(py)).map_err(|why| *why);
        Opened { handle, warner: Arc::clone(&self.warner), portable, ..*self }
    }
}

/// A limiter that is open, or that waits for the arguments of `super().__init__`.
///
/// If those never come, as after unpickling, its first use opens it with the arguments of `__new__`.
#[derive(Debug)]
pub(crate) struct Opening {
    opened: OnceLock<Opened>,
    /// A tuple of a function that returns a `_Handle`, its arguments and its keywords. It is dropped on opening, because
    /// the garbage collector cannot see a cycle through it.
    deferred: Mutex<Option<Py<PyAny>>>,
}

type Deferred<'py> = (Bound<'py, PyAny>, Bound<'py, PyTuple>, Option<Bound<'py, PyDict>>);

impl Opening {
    pub(crate) fn now(opened: Opened) -> Arc<Opening> {
        Arc::new(Opening { opened: OnceLock::from(opened), deferred: Mutex::new(None) })
    }

    pub(crate) fn later(
        open: &Bound<'_, PyAny>,
        args: &Bound<'_, PyTuple>,
        options: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Arc<Opening>> {
        let deferred = (open, args, options).into_pyobject(open.py())?.into_any().unbind();
        Ok(Arc::new(Opening { opened: OnceLock::new(), deferred: Mutex::new(Some(deferred)) }))
    }

    #[inline(always)]
    pub(crate) fn if_open(&self) -> Option<&Opened> {
        self.opened.get()
    }

    #[inline]
    pub(crate) fn get(&self) -> PyResult<&Opened> {
        self.if_open().map_or_else(|| Python::attach(|py| self.open_deferred(py)), Ok)
    }

    /// Returns whether these are the arguments that `__new__` deferred.
    pub(crate) fn was_given(&self, args: &Bound<'_, PyTuple>, options: Option<&Bound<'_, PyDict>>) -> PyResult<bool> {
        let Some((_, own_args, own_options)) = self.deferred(args.py())? else { return Ok(false) };
        let keywords = |given: Option<&Bound<'_, PyDict>>| given.map_or(0, |given| given.len());
        let is_own = |(name, value): (Bound<'_, PyAny>, Bound<'_, PyAny>)| {
            own_options.as_ref().and_then(|own| own.get_item(name).ok()?).is_some_and(|own| own.is(&value))
        };
        Ok(own_args.len() == args.len()
            && own_args.iter().zip(args).all(|(own, given)| own.is(&given))
            && keywords(own_options.as_ref()) == keywords(options)
            && options.into_iter().flatten().all(is_own))
    }

    /// Takes over the counters and options of a `_Handle`, unless this limiter is open already.
    pub(crate) fn open(&self, source: &Bound<'_, PyAny>) -> PyResult<&Opened> {
        let from = source.cast::<Handle>()?.get().opening.get()?;
        let opened = self.opened.get_or_init(|| from.with_handle(source.py(), from.handle.clone()));
        // Dropped outside the lock, because dropping can run Python code.
        let deferred = self.lock().take();
        drop(deferred);
        Ok(opened)
    }

    #[cold]
    fn open_deferred(&self, py: Python<'_>) -> PyResult<&Opened> {
        exit::protect_thread();
        // Another thread has just opened it.
        let Some((open, args, options)) = self.deferred(py)? else { return Ok(self.opened.wait()) };
        match open.call(args, options.as_ref()) {
            Err(error) if error.is_instance_of::<PyTypeError>(py) => Err(PyTypeError::new_err(format!(
                "{}; a subclass with its own __init__ must call super().__init__(policies, ...)",
                str_of(error.value(py))?
            ))),
            source => self.open(&source?),
        }
    }

    fn deferred<'py>(&self, py: Python<'py>) -> PyResult<Option<Deferred<'py>>> {
        let deferred = self.lock().as_ref().map(|deferred| deferred.bind(py).clone());
        deferred.map(|deferred| deferred.extract()).transpose()
    }

    fn lock(&self) -> MutexGuard<'_, Option<Py<PyAny>>> {
        self.deferred.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns whether a subclass overrides `__init__`, in which case the arguments of `__new__` are not meant for us.
pub(crate) fn has_own_init(class: &Bound<'_, PyType>) -> PyResult<bool> {
    let name = intern!(class.py(), "__init__");
    Ok(!class.getattr(name)?.is(&class.py().get_type::<Handle>().getattr(name)?))
}
