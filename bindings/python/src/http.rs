//! Limits over HTTP, for `ratelimit.web`: core's functions, with the bytes and text of Python.

use crate::decision::Decision;
use crate::failure::OrRaise;
use crate::number::integer;
use crate::policy;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyString};
use ratelimit_core::Field;
use ratelimit_core::http::{
    Address, AttachedLimit, ByIp, ClientOptions, OnMissingKey, Outcome, Refusal, ResponseParts, TermsOptions,
    TrustedProxies, header_key,
};

/// Finds the key of a request's client by its address.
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

    /// Returns the client's key, and whether `lines` were ignored because the peer is not trusted.
    ///
    /// `peer` is the address of the other end of the connection, None if it has none. `lines` are the values of the
    /// forwarding field, in their order.
    fn key(&self, peer: Option<&Bound<'_, PyString>>, lines: Vec<Bound<'_, PyBytes>>) -> (String, bool) {
        let peer = peer.and_then(|peer| peer.to_str().ok()).and_then(|peer| Address::parse(peer.as_bytes()));
        let client = self.0.client(peer, &borrowed(&lines));
        (client.key.as_str().to_owned(), client.untrusted_field)
    }
}

/// Holds how a limiter answers over HTTP: its policies' names, the fields to send, the status when saturated.
#[pyclass(frozen, name = "_Terms", module = "ratelimit._ratelimit")]
#[derive(Debug)]
pub(crate) struct Terms(ratelimit_core::http::Terms);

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
        ratelimit_core::http::Terms::new(&policy::stack(policies)?, &options).map(Terms).or_raise(py)
    }
}

/// Holds the statuses for which a request costs nothing.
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

    /// Says whether a request whose handler answered with this status costs nothing.
    fn __call__(&self, status: u16) -> bool {
        self.0.refunds(Outcome::Status(status))
    }
}

/// The fields of a response as pairs of bytes, the refusal if there is one, and a text for the log.
type Response<'py> = (Vec<(Bound<'py, PyBytes>, Bound<'py, PyBytes>)>, Option<DenialParts<'py>>, Option<String>);
/// Status, content type and body.
type DenialParts<'py> = (u16, &'static str, Bound<'py, PyBytes>);

/// Returns what a response contains because of its limits, and a text for the log, to be written once.
///
/// First its fields, as pairs of bytes; then status, content type and body if a limit refused the request.
/// `attached` are the limits of the request, the outermost first: the terms of each and its decision, None if it was
/// not asked. `accept` are the values of the request's Accept field, in their order; only a refusal needs them.
#[pyfunction]
#[pyo3(name = "_http_respond")]
pub(crate) fn respond<'py>(
    py: Python<'py>,
    attached: Vec<(Bound<'py, Terms>, Option<Bound<'py, Decision>>)>,
    accept: Vec<Bound<'py, PyBytes>>,
) -> Response<'py> {
    let limits: Vec<_> = attached
        .iter()
        .map(|(terms, decision)| match decision {
            Some(decision) => AttachedLimit::new(&terms.get().0, &decision.get().0),
            None => AttachedLimit::not_asked(&terms.get().0),
        })
        .collect();
    let ResponseParts { fields, refusal, warning } = ratelimit_core::http::respond(&limits, &borrowed(&accept));
    let fields =
        fields.iter().map(|(name, value)| (PyBytes::new(py, name.as_bytes()), PyBytes::new(py, value.as_bytes())));
    (fields.collect(), refusal.map(|refusal| denial_parts(py, &refusal)), warning)
}

/// Returns the key that the values of a header are, None if they are missing or blank.
#[pyfunction]
#[pyo3(name = "_header_key")]
pub(crate) fn key_of_header<'py>(py: Python<'py>, lines: Vec<Bound<'py, PyBytes>>) -> Option<Bound<'py, PyBytes>> {
    header_key(&borrowed(&lines)).map(|key| PyBytes::new(py, &key))
}

/// Returns the text for the log, to be written once, if a request without this header is not limited.
#[pyfunction]
#[pyo3(name = "_missing_header_warning")]
pub(crate) fn missing_header_warning(name: &str) -> String {
    ratelimit_core::http::missing_header_warning(name)
}

/// Says whether requests without a key are refused: `"allow"` or `"deny"`.
#[pyfunction]
#[pyo3(name = "_denies_missing_key")]
pub(crate) fn denies_missing_key(py: Python<'_>, on_missing_key: &str) -> PyResult<bool> {
    on_missing_key.parse::<OnMissingKey>().map(|on| on == OnMissingKey::Deny).or_raise(py)
}

/// Returns status, content type and body of the refusal of a request that has no key.
#[pyfunction]
#[pyo3(name = "_missing_key_refusal")]
pub(crate) fn missing_key_refusal<'py>(py: Python<'py>, accept: Vec<Bound<'py, PyBytes>>) -> DenialParts<'py> {
    denial_parts(py, &Refusal::missing_key(&borrowed(&accept)))
}

fn denial_parts<'py>(py: Python<'py>, refusal: &Refusal) -> DenialParts<'py> {
    (refusal.status, refusal.content_type, PyBytes::new(py, refusal.body.as_bytes()))
}

fn borrowed<'a>(lines: &'a [Bound<'_, PyBytes>]) -> Vec<&'a [u8]> {
    lines.iter().map(|line| line.as_bytes()).collect()
}
