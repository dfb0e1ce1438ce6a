//! The `Policy` class.

use crate::failure::{self, OrRaise, wrong_type};
use crate::{exit, number};
use pyo3::exceptions::PyTypeError;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyString};
use ratelimit_core::{Field, Window};
use std::time::Duration;

/// One rate limit: an algorithm and its parameters.
///
/// Parse a policy string, or call `fixed_window`, `sliding_window` or `token_bucket`. A limiter combines up to four
/// policies. A policy is immutable, comparable and hashable. Its ranges are validated when a limiter is created from
/// it, and when it is pickled.
///
/// Args:
///     text: A policy string with exactly one policy, such as `"100/minute"` or `"bucket 10 + 1/s"`.
///
/// Raises:
///     ValueError: `text` is not a valid policy string.
///
/// Examples:
///     >>> from ratelimit import Limiter, Policy
///     >>> burst, day = Policy.token_bucket(10, refill_per_second=1), Policy("1000/day")
///     >>> Limiter([burst, day])
///     Limiter('bucket 10 + 1/second; fixed 1000/day', max_identities=100000)
#[pyclass(frozen, eq, hash, module = "ratelimit")]
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct Policy(ratelimit_core::Policy);

#[pymethods]
impl Policy {
    #[new]
    #[pyo3(signature = (text, /))]
    fn new(text: &Bound<'_, PyAny>) -> PyResult<Policy> {
        exit::protect_thread();
        let given = text.cast::<PyString>().map_err(|_| wrong_type("policy", text, "str"))?;
        given.to_string_lossy().parse().map(Policy).or_raise(text.py())
    }

    /// Creates a policy that allows `limit` permits per fixed window.
    ///
    /// Windows are aligned to the clock, so up to twice the limit can pass around a window boundary.
    ///
    /// Args:
    ///     limit: The number of permits per window, 0 to 2**32 - 1.
    ///     per_seconds: The window length in whole seconds, up to 366 days. Pass either this or `window_ms`.
    ///     window_ms: The window length in milliseconds, up to 366 days.
    #[staticmethod]
    #[pyo3(signature = (limit, *, per_seconds = None, window_ms = None))]
    fn fixed_window(
        limit: &Bound<'_, PyAny>,
        per_seconds: Option<&Bound<'_, PyAny>>,
        window_ms: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Policy> {
        let (py, limit) = (limit.py(), number::integer(limit, Field::Limit)?);
        plain(py, ratelimit_core::Policy::fixed_window(limit, window(per_seconds, window_ms)?))
    }

    /// Creates a policy that allows `limit` permits in any span as long as the window.
    ///
    /// The window is exact, because each grant is logged. The smaller of `limit` and the window length in milliseconds
    /// must not exceed 100,000.
    ///
    /// Args:
    ///     limit: The number of permits per window, 0 to 2**32 - 1.
    ///     per_seconds: The window length in whole seconds, up to 366 days. Pass either this or `window_ms`.
    ///     window_ms: The window length in milliseconds, up to 366 days.
    #[staticmethod]
    #[pyo3(signature = (limit, *, per_seconds = None, window_ms = None))]
    fn sliding_window(
        limit: &Bound<'_, PyAny>,
        per_seconds: Option<&Bound<'_, PyAny>>,
        window_ms: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Policy> {
        let (py, limit) = (limit.py(), number::integer(limit, Field::Limit)?);
        plain(py, ratelimit_core::Policy::sliding_window(limit, window(per_seconds, window_ms)?))
    }

    /// Creates a policy that allows a burst of `capacity` permits and refills at a steady rate.
    ///
    /// If the refill or its period is too large, the policy gets the greatest valid rate that is not above theirs, to
    /// one part in a million.
    ///
    /// Args:
    ///     capacity: The size of the bucket in permits, which is the largest burst, 0 to 2**32 - 1.
    ///     refill_per_second: The permits added per second. Pass either this, or `refill` and `refill_period_ms`.
    ///     refill: The permits added per `refill_period_ms`, spread evenly over the period.
    ///     refill_period_ms: The refill period in milliseconds, up to 366 days.
    #[staticmethod]
    #[pyo3(signature = (capacity, *, refill_per_second = None, refill = None, refill_period_ms = None))]
    fn token_bucket(
        capacity: &Bound<'_, PyAny>,
        refill_per_second: Option<&Bound<'_, PyAny>>,
        refill: Option<&Bound<'_, PyAny>>,
        refill_period_ms: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Policy> {
        let capacity = number::integer(capacity, Field::Capacity)?;
        let (refill, period) = match (refill_per_second, refill, refill_period_ms) {
            (Some(refill), None, None) => (number::integer(refill, Field::Refill)?, Duration::from_secs(1)),
            (None, Some(refill), Some(period)) => {
                (number::integer(refill, Field::Refill)?, number::milliseconds(period, Field::RefillPeriodMs)?)
            }
            _ => return Err(PyTypeError::new_err("give refill_per_second, or refill and refill_period_ms")),
        };
        Ok(Policy(ratelimit_core::Policy::token_bucket(capacity, refill, period)))
    }

    /// The algorithm: `"fixed_window"`, `"token_bucket"` or `"sliding_window"`.
    #[getter]
    fn algorithm(&self) -> &'static str {
        self.0.data().algorithm
    }

    /// The permits per window, or the capacity of a token bucket.
    #[getter]
    fn limit(&self) -> u64 {
        self.0.data().limit
    }

    /// The length of the window, or of a token bucket's refill period, in milliseconds.
    ///
    /// For a month or a year it is the length of the longest one.
    #[getter]
    fn window_ms(&self) -> u64 {
        self.0.window().length_ms()
    }

    /// The period of a calendar window, such as `"month"` or `"week from sunday in UTC+09:00"`; otherwise None.
    #[getter]
    fn period(&self) -> Option<String> {
        let Window::Calendar { .. } = self.0.window() else { return None };
        self.0.to_string().split_once('/').map(|(_, period)| period.to_owned())
    }

    /// The step of a stepped sliding window: `"second"`, `"minute"`, `"hour"` or `"day"`; otherwise None.
    #[getter]
    fn step(&self) -> Option<&'static str> {
        let Window::Stepped { step, .. } = self.0.window() else { return None };
        Some(step.name())
    }

    /// The permits that a token bucket gains per `window_ms`; None for a window.
    #[getter]
    fn refill(&self) -> Option<u64> {
        self.0.data().refill
    }

    fn __str__(&self) -> String {
        self.0.to_string()
    }

    fn __repr__(&self) -> String {
        format!("Policy('{}')", self.0)
    }

    fn __getnewargs__(&self, py: Python<'_>) -> PyResult<(String,)> {
        // Validated here, because an invalid policy's string could not be parsed when unpickling.
        self.0.validate().or_raise(py)?;
        Ok((self.0.to_string(),))
    }
}

/// Wraps a policy whose window was given as a duration. Core would read some overlong ones as window codes.
fn plain(py: Python<'_>, policy: ratelimit_core::Policy) -> PyResult<Policy> {
    if policy.window().is_coded() {
        Field::WindowMs.judge(policy.data().window_ms).or_raise(py)?;
    }
    Ok(Policy(policy))
}

fn window(per_seconds: Option<&Bound<'_, PyAny>>, window_ms: Option<&Bound<'_, PyAny>>) -> PyResult<Duration> {
    match (per_seconds, window_ms) {
        (Some(seconds), None) => number::seconds(seconds, "per_seconds", Field::WindowMs),
        (None, Some(ms)) => number::milliseconds(ms, Field::WindowMs),
        (None, None) => Err(PyTypeError::new_err("the window is missing: give per_seconds or window_ms")),
        (Some(_), Some(_)) => Err(PyTypeError::new_err("give per_seconds or window_ms, not both")),
    }
}

/// How many further items of a wrong list are read for its error message. An iterator can be endless.
const MAX_QUOTED: usize = 8;

/// Reads a limiter's policies: a policy string, a policy, or a list of policies.
pub(crate) fn stack(given: &Bound<'_, PyAny>) -> PyResult<Vec<ratelimit_core::Policy>> {
    if let Ok(text) = given.cast::<PyString>() {
        return ratelimit_core::Policy::parse_stack(&text.to_string_lossy()).or_raise(given.py());
    }
    if let Ok(policy) = given.cast::<Policy>() {
        return Ok(vec![policy.get().0.clone()]);
    }
    let rule = "str, a Policy or a list of Policies. Write a string such as \"100/minute\"";
    if given.is_instance_of::<PyBytes>() {
        return Err(wrong_type("policies", given, rule));
    }
    let mut policies = Vec::new();
    let mut items = failure::items("policies", given, rule)?;
    while let Some(item) = items.next() {
        let item = item?;
        if item.is_instance_of::<PyString>() {
            let mut listed: Vec<String> = policies.iter().map(ToString::to_string).collect();
            listed.push(failure::str_of(&item)?);
            for later in items.take(MAX_QUOTED).flatten() {
                listed.push(failure::str_of(&later)?);
            }
            let advice = if listed.len() == 1 {
                "Write the string without a list"
            } else {
                "Write several limits as one string"
            };
            return Err(wrong_type("a policy", &item, &format!("a Policy. {advice}: \"{}\"", suggestion(&listed))));
        }
        let policy = item.cast::<Policy>().map_err(|_| wrong_type("a policy", &item, "a Policy"))?;
        policies.push(policy.get().0.clone());
    }
    Ok(policies)
}

/// Joins a caller's values into one policy string for an error message. If that is not valid, it returns an example:
/// one of the values could be a store's URL with its password.
pub(crate) fn suggestion(values: &[String]) -> String {
    let joined = values.join("; ");
    if ratelimit_core::Policy::parse_stack(&joined).is_ok() { joined } else { "5/second; 1000/day".to_owned() }
}

/// Converts a policy of core.
pub(crate) fn wrap(policy: &ratelimit_core::Policy) -> Policy {
    Policy(policy.clone())
}
