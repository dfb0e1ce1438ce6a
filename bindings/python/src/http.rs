//! Core's HTTP functions for `ratelimit.web` and the paced clients, with Python's `bytes` and `str`.

use crate::concurrency::Places;
use crate::decision::Decision;
use crate::failure::OrRaise;
use crate::number::{below, integer};
use crate::policy;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyList, PyString};
use ratelimit_core::Field;
use ratelimit_core::http::{
    Address, AddressKey, AttachedLimit, ByIp, ClientOptions, OnMissingKey, Outcome, Refusal, ResponseParts,
    TermsOptions, TrustedProxies, each_field, header_key, usual_spelling,
};

/// Derives a request's key from the client's IP address.
#[pyclass(frozen, name = "_Clients", module = "ratelimit._ratelimit")]
#[derive(Debug)]
pub(crate) struct Clients(ByIp);

#[pymethods]
impl Clients {
    #[new]
    fn new(
        trusted_proxies: &Bound<'_, PyAny>,
        forwarding_field: String,
        ipv6_prefix: &Bound<'_, PyAny>,
    ) -> PyResult<Clients> {
        let py = trusted_proxies.py();
        let trusted_proxies = match trusted_proxies.extract() {
            Ok(networks) => TrustedProxies::Networks(networks),
            Err(_) => TrustedProxies::Hops(integer(trusted_proxies, Field::TrustedProxies)?),
        };
        let ipv6_prefix = integer(ipv6_prefix, Field::Ipv6Prefix)?;
        ByIp::new(&ClientOptions { trusted_proxies, forwarding_field, ipv6_prefix }).map(Clients).or_raise(py)
    }

    /// Returns the client's key, and whether `lines` were ignored because the peer is not a trusted proxy.
    ///
    /// `peer` is the connection's remote address, if any. `lines` are the forwarding header's values, in order.
    fn key<'py>(
        &self,
        peer: Option<&Bound<'py, PyString>>,
        lines: &Bound<'py, PyList>,
    ) -> PyResult<(Bound<'py, PyString>, bool)> {
        let client = self.0.client(peer.and_then(address), &borrowed(&bytes_in(lines)?));
        Ok((key_string(lines.py(), &client.key, peer), client.untrusted_field))
    }

    /// Returns the client's key for a request without a forwarding header.
    fn peer_key<'py>(&self, py: Python<'py>, peer: Option<&Bound<'py, PyString>>) -> Bound<'py, PyString> {
        key_string(py, &self.0.peer_key(peer.and_then(address)), peer)
    }
}

fn address(peer: &Bound<'_, PyString>) -> Option<Address> {
    Address::parse(peer.to_str().ok()?.as_bytes())
}

/// Converts a key to a `str`. An IPv4 address is usually its own key, so the peer's object can be reused.
fn key_string<'py>(py: Python<'py>, key: &AddressKey, peer: Option<&Bound<'py, PyString>>) -> Bound<'py, PyString> {
    if let Some(peer) = peer
        && peer.is_exact_instance_of::<PyString>()
        && peer.to_str().is_ok_and(|text| text.as_bytes() == key.as_bytes())
    {
        return peer.clone();
    }
    PyString::new(py, key.as_str())
}

/// A limiter's HTTP settings: its policy names, the headers to send, and the status when saturated.
#[pyclass(frozen, name = "_Terms", module = "ratelimit._ratelimit")]
#[derive(Debug)]
pub(crate) struct Terms {
    terms: ratelimit_core::http::Terms,
    /// Whether a response has a warning even if this is its only limit.
    warns: bool,
}

#[pymethods]
impl Terms {
    #[new]
    fn new(
        policies: &Bound<'_, PyAny>,
        names: Vec<String>,
        fields: &str,
        saturated_status: &Bound<'_, PyAny>,
    ) -> PyResult<Terms> {
        let py = policies.py();
        let fields = fields.parse().or_raise(py)?;
        let saturated_status = integer(saturated_status, Field::SaturatedStatus)?;
        let options = TermsOptions { names, fields, saturated_status };
        let terms = match policies.cast::<Places>() {
            Ok(places) => ratelimit_core::http::Terms::concurrency(places.get().limit(), &options).or_raise(py)?,
            Err(_) => ratelimit_core::http::Terms::new(&policy::stack(policies)?, &options).or_raise(py)?,
        };
        let warns = ratelimit_core::http::respond(&[AttachedLimit::not_asked(&terms)], &[]).warning.is_some();
        Ok(Terms { terms, warns })
    }
}

/// The response statuses for which a request is refunded.
#[pyclass(frozen, name = "_Statuses", module = "ratelimit._ratelimit")]
#[derive(Debug)]
pub(crate) struct Statuses(ratelimit_core::http::Statuses);

#[pymethods]
impl Statuses {
    #[new]
    fn new(py: Python<'_>, ranges: Vec<(Bound<'_, PyAny>, Bound<'_, PyAny>)>) -> PyResult<Statuses> {
        let read = |(first, last): &(_, _)| Ok([integer(first, Field::RefundIf)?, integer(last, Field::RefundIf)?]);
        let ranges = ranges.iter().map(read).collect::<PyResult<Vec<_>>>()?;
        ratelimit_core::http::Statuses::new(&ranges).map(Statuses).or_raise(py)
    }

    /// Returns whether a response with this status is refunded.
    fn __call__(&self, status: u16) -> bool {
        self.0.refunds(Outcome::Status(status))
    }
}

/// The response headers as pairs of bytes, the denial if any, and a warning to log.
type Response<'py> = (Bound<'py, PyList>, Option<DenialParts<'py>>, Option<String>);
/// A limit on a request, with its decision if it was checked.
type Entry<'py> = (Bound<'py, Terms>, Option<Bound<'py, Decision>>);
/// Status, content type and body.
type DenialParts<'py> = (u16, &'static str, Bound<'py, PyBytes>);

/// Returns the rate limit headers, the denial if any, and a warning to log once.
///
/// The headers are pairs of bytes; a denial is a status, content type and body. `attached` lists the request's limits,
/// outermost first, each with its decision or None if it was not checked. `accept` holds the values of the Accept
/// header, in order; only a denial needs them.
#[pyfunction]
#[pyo3(name = "_http_respond")]
pub(crate) fn respond<'py>(attached: &Bound<'py, PyList>, accept: &Bound<'py, PyList>) -> PyResult<Response<'py>> {
    let py = attached.py();
    let header = |name: &str, value: &[u8]| (PyBytes::new(py, name.as_bytes()), PyBytes::new(py, value));
    // Most requests are allowed by their only limit, and need nothing but its headers.
    if attached.len() == 1
        && let (terms, Some(decision)) = attached.get_item(0)?.extract::<Entry<'py>>()?
        && decision.get().0.is_allowed()
        && !terms.get().warns
    {
        let (headers, mut appended) = (PyList::empty(py), Ok(()));
        each_field(&[AttachedLimit::new(&terms.get().terms, &decision.get().0)], |name, value| {
            if appended.is_ok() {
                appended = headers.append(header(name, &value));
            }
        });
        return appended.map(|()| (headers, None, None));
    }
    let entries = attached.iter().map(|entry| entry.extract()).collect::<PyResult<Vec<Entry<'py>>>>()?;
    let limits: Vec<_> = entries
        .iter()
        .map(|(terms, decision)| match decision {
            Some(decision) => AttachedLimit::new(&terms.get().terms, &decision.get().0),
            None => AttachedLimit::not_asked(&terms.get().terms),
        })
        .collect();
    let ResponseParts { fields, refusal, warning } =
        ratelimit_core::http::respond(&limits, &borrowed(&bytes_in(accept)?));
    let headers = PyList::new(py, fields.iter().map(|(name, value)| header(name, value.as_bytes())))?;
    Ok((headers, refusal.map(|refusal| denial_parts(py, &refusal)), warning))
}

/// Returns the key for a header's values, or None if they are missing or blank.
#[pyfunction]
#[pyo3(name = "_header_key")]
pub(crate) fn key_of_header<'py>(py: Python<'py>, lines: Vec<Bound<'py, PyBytes>>) -> Option<Bound<'py, PyBytes>> {
    header_key(&borrowed(&lines)).map(|key| PyBytes::new(py, &key))
}

/// Returns the bytes whose SHA-256 is a credential header's key, or None if its values are missing or blank.
///
/// The caller hashes them, because OpenSSL is twice as fast as core on a CPU without SHA instructions.
#[pyfunction]
#[pyo3(name = "_credential")]
pub(crate) fn credential<'py>(py: Python<'py>, lines: Vec<Bound<'py, PyBytes>>) -> Option<Bound<'py, PyBytes>> {
    header_key(&borrowed(&lines)).map(|value| PyBytes::new(py, &usual_spelling(&value).concat()))
}

/// Returns the warning to log once when a request goes unlimited because it lacks this header.
#[pyfunction]
#[pyo3(name = "_missing_header_warning")]
pub(crate) fn missing_header_warning(name: &str) -> String {
    ratelimit_core::http::missing_header_warning(name)
}

/// Parses `on_missing_key`, and returns whether requests without a key are denied.
#[pyfunction]
#[pyo3(name = "_denies_missing_key")]
pub(crate) fn denies_missing_key(py: Python<'_>, on_missing_key: &str) -> PyResult<bool> {
    on_missing_key.parse::<OnMissingKey>().map(|on| on == OnMissingKey::Deny).or_raise(py)
}

/// Returns the status, content type and body that deny a request without a key.
#[pyfunction]
#[pyo3(name = "_missing_key_refusal")]
pub(crate) fn missing_key_refusal<'py>(py: Python<'py>, accept: Vec<Bound<'py, PyBytes>>) -> DenialParts<'py> {
    denial_parts(py, &Refusal::missing_key(&borrowed(&accept)))
}

/// Returns how many milliseconds a response asks its client to pause, or 0. `now_ms` is the Unix time.
#[pyfunction]
#[pyo3(name = "_pause_ms")]
pub(crate) fn pause_ms(
    status: u16,
    headers: Vec<(Bound<'_, PyBytes>, Bound<'_, PyBytes>)>,
    now_ms: u64,
    max_pause_ms: &Bound<'_, PyAny>,
    backoff_ms: u64,
) -> PyResult<u64> {
    let max_pause_ms = below(max_pause_ms, "max_pause_ms", Field::WindowMs.max())?;
    let headers: Vec<_> = headers.iter().map(|(name, value)| (name.as_bytes(), value.as_bytes())).collect();
    Ok(ratelimit_core::http::pause_with_backoff_ms(status, &headers, now_ms, max_pause_ms, backoff_ms))
}

fn denial_parts<'py>(py: Python<'py>, refusal: &Refusal) -> DenialParts<'py> {
    (refusal.status, refusal.content_type, PyBytes::new(py, refusal.body.as_bytes()))
}

/// Extracting a `Vec` would accept any sequence, and create an iterator even for an empty one.
fn bytes_in<'py>(lines: &Bound<'py, PyList>) -> PyResult<Vec<Bound<'py, PyBytes>>> {
    lines.iter().map(|line| Ok(line.cast_into()?)).collect()
}

fn borrowed<'a>(lines: &'a [Bound<'_, PyBytes>]) -> Vec<&'a [u8]> {
    lines.iter().map(|line| line.as_bytes()).collect()
}
