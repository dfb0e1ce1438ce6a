//! Warnings, which go to Python's logger `ratelimit`.

use crate::exit;
use log::{LevelFilter, Log, Metadata, Record};
use pyo3::prelude::*;
use pyo3::types::PyDict;
use ratelimit_any::RuntimeThread;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// Logs a warning with its code. A call never fails because of it.
pub(crate) fn log(py: Python<'_>, code: &str, message: &str) {
    exit::protect_thread();
    if let Err(failed) = try_log(py, code, message) {
        failed.write_unraisable(py, None);
    }
}

fn try_log(py: Python<'_>, code: &str, message: &str) -> PyResult<()> {
    // The module can be gone during interpreter shutdown. Any other failure is reported.
    let Ok(logging) = py.import("logging") else {
        return Ok(());
    };
    let logger = logging.call_method1("getLogger", ("ratelimit",))?;
    let (options, extra) = (PyDict::new(py), PyDict::new(py));
    extra.set_item("ratelimit_warning", code)?;
    options.set_item("extra", extra)?;
    logger.call_method("warning", (message,), Some(&options)).map(drop)
}

/// Logs the warnings of background tasks, in FIFO order.
static WARNINGS: RuntimeThread = RuntimeThread::new("ratelimit-warn", |builder| builder);

/// Forwards the warnings that stores emit through the `log` crate.
struct Forward;

impl Log for Forward {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target().starts_with("ratelimit")
    }

    fn log(&self, record: &Record<'_>) {
        if !self.enabled(record.metadata()) {
            return;
        }
        let text = record.args().to_string();
        PENDING.fetch_add(1, Ordering::SeqCst);
        let has_ended = HAS_ENDED.load(Ordering::SeqCst);
        let warn = move || {
            if !has_ended {
                Python::try_attach(|py| log(py, "store", &text));
            }
            PENDING.fetch_sub(1, Ordering::SeqCst);
        };
        if record.target() == "ratelimit" && Handle::try_current().is_err() {
            // A store is being opened on a Python thread.
            warn();
        } else if let Ok(runtime) = WARNINGS.handle() {
            // Log on another thread: I/O must not wait for the GIL, and its holder may be waiting for a lock that the
            // caller holds.
            runtime.spawn(async move { warn() });
        } else {
            // Without a thread the warning is lost.
            PENDING.fetch_sub(1, Ordering::SeqCst);
        }
    }

    fn flush(&self) {}
}

/// Installs the logger that forwards store warnings to Python.
pub(crate) fn forward() {
    // Fails if an earlier call has installed it.
    if log::set_logger(&Forward).is_ok() {
        log::set_max_level(LevelFilter::Warn);
    }
}

/// Turns off the warnings about other policies under a name, which a plan function uses on purpose.
#[pyfunction]
#[pyo3(name = "_expect_several_policies")]
pub(crate) fn expect_several_policies(name: &str) {
    ratelimit_any::catalog::expect_several_policies(name);
}

/// The number of warnings in flight to the interpreter.
static PENDING: AtomicU32 = AtomicU32::new(0);
static HAS_ENDED: AtomicBool = AtomicBool::new(false);

/// Stops background threads from entering the interpreter. Python calls it at exit.
///
/// A thread that waits for the GIL during finalization is killed, which takes the process down with it.
#[pyfunction]
#[pyo3(name = "_detach")]
pub(crate) fn detach(py: Python<'_>) {
    HAS_ENDED.store(true, Ordering::SeqCst);
    flush(py, Duration::MAX);
}

/// Waits until the warnings in flight are logged.
pub(crate) fn flush(py: Python<'_>, timeout: Duration) {
    let began = Instant::now();
    py.detach(|| {
        while PENDING.load(Ordering::SeqCst) > 0 && began.elapsed() < timeout {
            sleep(Duration::from_millis(1));
        }
    });
}

/// In a forked child, forgets the warnings that the parent's threads had in flight.
pub(crate) fn forget_threads() {
    PENDING.store(0, Ordering::SeqCst);
}
