//! The answer of a limiter.

use crate::failure::wrong_type;
use crate::number::below;
use pyo3::exceptions::PyValueError;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString, PyTuple};
use ratelimit_core::{DecidedBy, Kind};

const KINDS: [Kind; 4] = [Kind::Allowed, Kind::Denied, Kind::Saturated, Kind::ExceedsLimit];
/// The highest index of a policy.
const LAST_POLICY: u64 = 3;

/// The answer to a call: whether it was allowed, what is left, and when to try again. True if it was allowed.
///
/// It cannot be changed; it can be compared, hashed and pickled. Waits count from the time of the call. A refusal
/// takes no permits. Tests can make a decision themselves, with keywords.
///
/// >>> import ratelimit
/// >>> limiter = ratelimit.Limiter("1/minute")
/// >>> decision = limiter.check_at("ada", 15_000)
/// >>> bool(decision), decision.remaining
/// (True, 0)
/// >>> match limiter.check_at("ada", 15_001):
/// ...     case ratelimit.Decision(kind="denied", retry_after=seconds):
/// ...         print(f"come back in {seconds} s")
/// come back in 44.999 s
#[pyclass(frozen, eq, hash, module = "ratelimit")]
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct Decision(pub(crate) ratelimit_core::Decision);

#[pymethods]
impl Decision {
    #[classattr]
    fn __match_args__() -> (&'static str, &'static str, &'static str, &'static str) {
        ("kind", "remaining", "retry_after", "reset_after")
    }

    #[new]
    #[pyo3(signature = (*, kind, policy, limit, remaining, cost, reset_after_ms, retry_after_ms, at_ms, degraded = false, timed_out = false, decided_by = "store", blocked = false))]
    #[allow(clippy::too_many_arguments, reason = "a decision has so many fields, and each is named")]
    fn new(
        kind: &Bound<'_, PyAny>,
        policy: &Bound<'_, PyAny>,
        limit: &Bound<'_, PyAny>,
        remaining: &Bound<'_, PyAny>,
        cost: &Bound<'_, PyAny>,
        reset_after_ms: &Bound<'_, PyAny>,
        retry_after_ms: Option<&Bound<'_, PyAny>>,
        at_ms: &Bound<'_, PyAny>,
        degraded: bool,
        timed_out: bool,
        decided_by: &str,
        blocked: bool,
    ) -> PyResult<Decision> {
        let number = |given, name| below::<u32>(given, name, u32::MAX.into());
        let ms = |given, name| below::<u64>(given, name, u64::MAX);
        let mut decision = ratelimit_core::Decision::default();
        decision.kind = read_kind(kind)?;
        decision.policy = below(policy, "policy", LAST_POLICY)?;
        decision.limit = number(limit, "limit")?;
        decision.remaining = number(remaining, "remaining")?;
        decision.cost = number(cost, "cost")?;
        decision.reset_after_ms = ms(reset_after_ms, "reset_after_ms")?;
        decision.retry_after_ms = retry_after_ms.map(|given| ms(given, "retry_after_ms")).transpose()?;
        decision.at_ms = ms(at_ms, "at_ms")?;
        decision.degraded = degraded;
        decision.timed_out = timed_out;
        decision.blocked = blocked;
        let wrong = || PyValueError::new_err(format!("decided_by is '{decided_by}', must be store, local or nobody"));
        decision.decided_by = DecidedBy::ALL.into_iter().find(|who| who.as_str() == decided_by).ok_or_else(wrong)?;
        Ok(Decision(decision))
    }

    /// The kind of answer: `"allowed"`, `"denied"`, `"saturated"` or `"exceeds_limit"`.
    #[getter]
    fn kind<'py>(&self, py: Python<'py>) -> &Bound<'py, PyString> {
        kind_name(py, self.0.kind)
    }

    /// Whether the permits were taken; for `peek`, whether they could be taken.
    #[getter]
    fn allowed(&self) -> bool {
        self.0.is_allowed()
    }

    /// The index of the policy that decided. For exceeds_limit it is the first policy that the cost exceeds, for
    /// saturated it is 0.
    #[getter]
    fn policy(&self) -> u8 {
        self.0.policy
    }

    /// The limit or capacity of that policy.
    #[getter]
    fn limit(&self) -> u32 {
        self.0.limit
    }

    /// The permits that could still be taken now, under all policies.
    ///
    /// 0 when saturated or exceeds_limit.
    #[getter]
    fn remaining(&self) -> u32 {
        self.0.remaining
    }

    /// The permits that the call asked for.
    #[getter]
    fn cost(&self) -> u32 {
        self.0.cost
    }

    /// The seconds until `remaining` grows: `reset_after_ms / 1000`.
    #[getter]
    fn reset_after(&self) -> f64 {
        seconds(self.0.reset_after_ms)
    }

    /// The seconds to wait until the same call can succeed: `retry_after_ms / 1000`, or None.
    #[getter]
    fn retry_after(&self) -> Option<f64> {
        self.0.retry_after_ms.map(seconds)
    }

    /// The milliseconds until `remaining` grows; 0 if nothing was used.
    ///
    /// For saturated it is the same as retry_after_ms, for exceeds_limit it is 0.
    #[getter]
    fn reset_after_ms(&self) -> u64 {
        self.0.reset_after_ms
    }

    /// The milliseconds to wait until the same call can succeed, if nobody else takes permits.
    ///
    /// For allowed it is 0, for saturated the time until the next sweep. For exceeds_limit it is None: waiting does not
    /// help.
    #[getter]
    fn retry_after_ms(&self) -> Option<u64> {
        self.0.retry_after_ms
    }

    /// The time of the decision in milliseconds. It is the latest of three times: this call, the key's last allowed
    /// call, and the last sweep. For saturated and exceeds_limit it is the time of this call.
    #[getter]
    fn at_ms(&self) -> u64 {
        self.0.at_ms
    }

    /// Whether the decision may not be exact: the store was busy or had failed, or a cluster has lost a process.
    #[getter]
    fn degraded(&self) -> bool {
        self.0.degraded
    }

    /// Whether a call that waits gave up, because its timeout was too short.
    #[getter]
    fn timed_out(&self) -> bool {
        self.0.timed_out
    }

    /// Whether the key is blocked, by `block` or by `lockout_ms`.
    #[getter]
    fn blocked(&self) -> bool {
        self.0.blocked
    }

    /// Who made the decision: `"store"`, `"local"` for a limiter in this process in its place, or `"nobody"`.
    #[getter]
    fn decided_by(&self) -> &'static str {
        self.0.decided_by.as_str()
    }

    fn __bool__(&self) -> bool {
        self.0.is_allowed()
    }

    fn __repr__(&self) -> String {
        let decision = &self.0;
        let retry_after_ms = decision.retry_after_ms.map_or_else(|| "None".to_owned(), |ms| ms.to_string());
        let degraded = if decision.degraded { ", degraded=True" } else { "" };
        let timed_out = if decision.timed_out { ", timed_out=True" } else { "" };
        let blocked = if decision.blocked { ", blocked=True" } else { "" };
        let decided_by = match decision.decided_by {
            DecidedBy::Store => String::new(),
            other => format!(", decided_by='{}'", other.as_str()),
        };
        format!(
            "Decision(kind='{}', policy={}, limit={}, remaining={}, cost={}, reset_after_ms={}, \
             retry_after_ms={retry_after_ms}, at_ms={}{degraded}{timed_out}{decided_by}{blocked})",
            decision.kind,
            decision.policy,
            decision.limit,
            decision.remaining,
            decision.cost,
            decision.reset_after_ms,
            decision.at_ms
        )
    }

    fn __getnewargs_ex__<'py>(&self, py: Python<'py>) -> PyResult<(Bound<'py, PyTuple>, Bound<'py, PyDict>)> {
        let fields = PyDict::new(py);
        fields.set_item("kind", self.kind(py))?;
        fields.set_item("policy", self.0.policy)?;
        fields.set_item("limit", self.0.limit)?;
        fields.set_item("remaining", self.0.remaining)?;
        fields.set_item("cost", self.0.cost)?;
        fields.set_item("reset_after_ms", self.0.reset_after_ms)?;
        fields.set_item("retry_after_ms", self.0.retry_after_ms)?;
        fields.set_item("at_ms", self.0.at_ms)?;
        if self.0.degraded {
            fields.set_item("degraded", true)?;
        }
        if self.0.timed_out {
            fields.set_item("timed_out", true)?;
        }
        if self.0.blocked {
            fields.set_item("blocked", true)?;
        }
        if self.0.decided_by != DecidedBy::Store {
            fields.set_item("decided_by", self.decided_by())?;
        }
        Ok((PyTuple::empty(py), fields))
    }
}

impl Decision {
    /// Reads the argument `decision`.
    pub(crate) fn read<'a>(given: &'a Bound<'_, PyAny>) -> PyResult<&'a ratelimit_core::Decision> {
        Ok(&given.cast::<Decision>().map_err(|_| wrong_type("decision", given, "a Decision"))?.get().0)
    }

    /// Makes the object of a decision directly. Moving the decision first, into a result, would make the processor wait
    /// until it is written.
    #[inline]
    pub(crate) fn object(py: Python<'_>, decision: ratelimit_core::Decision) -> PyResult<Bound<'_, Decision>> {
        Bound::new(py, Decision(decision))
    }
}

/// Converts milliseconds. Below 2^53 this is exact.
#[allow(clippy::cast_precision_loss, reason = "below 2^53")]
pub(crate) fn seconds(ms: u64) -> f64 {
    ms as f64 / 1000.0
}

fn kind_name(py: Python<'_>, kind: Kind) -> &Bound<'_, PyString> {
    match kind {
        Kind::Allowed => intern!(py, "allowed"),
        Kind::Denied => intern!(py, "denied"),
        Kind::Saturated => intern!(py, "saturated"),
        Kind::ExceedsLimit => intern!(py, "exceeds_limit"),
    }
}

fn read_kind(given: &Bound<'_, PyAny>) -> PyResult<Kind> {
    let words = KINDS.map(Kind::as_str).join(", ");
    let text = given.cast::<PyString>().map_err(|_| wrong_type("kind", given, "str"))?;
    let kind = KINDS.into_iter().find(|kind| text == kind.as_str());
    kind.ok_or_else(|| PyValueError::new_err(format!("kind is '{text}', must be one of {words}")))
}
