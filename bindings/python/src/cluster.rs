//! The cluster store.

use crate::call::PendingCall;
use crate::failure::{items, wrong_type};
use crate::number;
use crate::options::{self, failed};
use crate::warning;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyString};
use ratelimit_any::{ClusterConfig, ClusterStatus};
use ratelimit_core::driver;
use std::time::Duration;

/// Stands in for no timeout: one year, the longest that a timer supports.
const MAX_TIMEOUT: Duration = Duration::from_secs(31_536_000);
/// Bounds the wait for a warning, because a signal handler may run while its own thread holds the log's lock.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The fields of `ratelimit.ClusterStatus`.
pub(crate) type StatusFields = (Option<String>, bool, Vec<String>, Vec<String>);

pub(crate) fn status_fields(status: ClusterStatus) -> StatusFields {
    (status.leader, status.is_leader, status.connected, status.missing)
}

/// The native base class of `ratelimit.Cluster`.
#[pyclass(frozen, subclass, module = "ratelimit._ratelimit")]
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) joined: ratelimit_any::Cluster,
}

#[pymethods]
impl Cluster {
    #[new]
    fn new(
        addresses: &Bound<'_, PyAny>,
        texts: &Bound<'_, PyDict>,
        insecure: bool,
        max_identities: &Bound<'_, PyAny>,
    ) -> PyResult<Cluster> {
        let rule = "a list of str such as \"app-0.internal:7946\"";
        if addresses.is_instance_of::<PyString>() {
            return Err(wrong_type("addresses", addresses, rule));
        }
        let list = items("addresses", addresses, rule)?;
        let list = list.map(|item| text("an address", &item?)).collect::<PyResult<Vec<_>>>()?;
        let mut config =
            ClusterConfig::new(list).insecure(insecure).max_identities(options::max_identities(max_identities)?);
        for (name, value) in texts.iter().filter(|(_, value)| !value.is_none()) {
            let name = text("an option", &name)?;
            let value = match value.cast::<PyBytes>() {
                Ok(bytes) => bytes.as_bytes().to_vec(),
                Err(_) => text(&name, &value)?.into_bytes(),
            };
            config.set(&name, &value).map_err(|error| failed(texts.py(), &error))?;
        }
        warning::forward();
        let joined = ratelimit_any::Cluster::join(config).map_err(|error| failed(addresses.py(), &error))?;
        Ok(Cluster { joined })
    }

    /// Returns the fields of `ClusterStatus`.
    fn _status(&self) -> StatusFields {
        status_fields(self.joined.status())
    }

    /// Starts leaving the cluster.
    fn _leave(&self, timeout: &Bound<'_, PyAny>) -> PyResult<Py<PyAny>> {
        let (py, joined) = (timeout.py(), self.joined.clone());
        let timeout = number::timeout(timeout)?.unwrap_or(MAX_TIMEOUT);
        PendingCall::begin(
            py,
            driver::Call::of_task(Box::pin(async move { Ok(joined.leave(timeout).await) })),
            |left| left,
        )
    }

    /// Leaves every cluster that this process has joined, blocking until done.
    #[staticmethod]
    fn _leave_all(py: Python<'_>, timeout: &Bound<'_, PyAny>) -> PyResult<bool> {
        let timeout = number::timeout(timeout)?.unwrap_or(MAX_TIMEOUT);
        let is_confirmed = py.detach(|| ratelimit_any::leave_all(timeout));
        if !is_confirmed {
            // The process may end without `atexit`, before another thread has logged the failure.
            warning::flush(py, FLUSH_TIMEOUT);
        }
        Ok(is_confirmed)
    }

    /// The address on which this process listens.
    #[getter]
    fn address(&self) -> String {
        self.joined.address().to_string()
    }

    fn __repr__(&self) -> String {
        format!("Cluster(address='{}')", self.joined.address())
    }
}

fn text(name: &str, given: &Bound<'_, PyAny>) -> PyResult<String> {
    given.extract().map_err(|_| wrong_type(name, given, "str"))
}
