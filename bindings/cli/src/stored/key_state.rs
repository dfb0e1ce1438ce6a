//! The state of a key under one limit, as text and as JSON.
//!
//! A store knows a key's usage and its block, but not its plan. What is left, and when a call passes, is therefore true
//! only under the policies that the output names.

use super::leases;
use crate::calendar;
use crate::text::{grouped, span};
use ratelimit_any::{Decision, Kind, Policy, Usage};
use ratelimit_core::concurrency::lease_ms_of;
use ratelimit_core::driver::Reply;
use serde_json::{Value, json};

pub(super) struct KeyState {
    /// The key that was read, if it has a credential's SHA-256 in place of what the operator gave.
    pub(super) hashed_key: Option<Vec<String>>,
    /// Those of the view, if there is one.
    pub(super) policies: Vec<Policy>,
    /// The operator has given the key's plan.
    pub(super) is_view: bool,
    pub(super) peek: Decision,
    pub(super) usage: Vec<Usage>,
}

impl KeyState {
    pub(super) fn has_leases(&self) -> bool {
        lease_ms_of(&self.policies).is_some()
    }

    pub(super) fn text(&self, title: &str) -> String {
        if self.has_leases() {
            return leases::shown(title, &self.peek, &self.usage[0]);
        }
        let usage = self.policies.iter().zip(&self.usage);
        let (block, verdict) = (block_text(&self.peek), verdict(&self.peek));
        if self.is_view {
            let state = if self.peek.blocked { format!("{block}; {verdict}") } else { verdict };
            return format!("{title}: {state}\n{}", String::from_iter(usage.map(view_line)));
        }
        let lines = String::from_iter(usage.map(used_line));
        format!("{title}: {block}\n{lines}  if it has no plan (--with-limits): {verdict}\n")
    }

    pub(super) fn json(&self) -> Value {
        let mut fields = if self.has_leases() { block_json(&self.peek) } else { self.verdict_json() };
        fields["policies"] = policies_json(&self.policies);
        fields["usage"] = usage_json(&self.policies, &self.usage);
        if let Some(parts) = &self.hashed_key {
            fields["hashed_key"] = json!(parts);
        }
        fields
    }

    pub(super) fn verdict_json(&self) -> Value {
        let Decision { kind, blocked, policy, limit, retry_after_ms, at_ms, .. } = self.peek;
        json!({
            "kind": kind.as_str(), "blocked": blocked, "remaining": Reply::Decision(self.peek).count(),
            "limit": (!self.has_leases()).then_some(limit), "policy": policy, "retry_after_ms": retry_after_ms,
            "blocked_until_ms": blocked.then_some(at_ms), "policies": policies_json(&self.policies),
        })
    }
}

/// Returns whether a key differs from one that was never seen.
pub(super) fn is_in_use(usage: &[Usage]) -> bool {
    usage.iter().any(|usage| usage.blocked || usage.used > 0)
}

/// Returns whether the service has counted a key. A block does not show that: it may be an operator's mistake.
pub(super) fn has_counts(usage: &[Usage]) -> bool {
    usage.iter().any(|usage| usage.used > 0)
}

/// Returns the policy strings that a verdict is for, or null for a concurrency limit.
pub(super) fn policies_json(policies: &[Policy]) -> Value {
    match lease_ms_of(policies) {
        Some(_) => Value::Null,
        None => policies.iter().map(Policy::to_string).collect(),
    }
}

pub(super) fn usage_json(policies: &[Policy], usage: &[Usage]) -> Value {
    let fields = |&Usage { policy, limit, used, remaining, reset_after_ms, blocked, .. }| match lease_ms_of(policies) {
        Some(_) => json!({ "policy": policy, "used": used, "blocked": blocked }),
        None => json!({
            "policy": policy, "limit": limit, "used": used, "remaining": remaining, "reset_after_ms": reset_after_ms,
            "blocked": blocked,
        }),
    };
    usage.iter().map(fields).collect()
}

fn block_json(peek: &Decision) -> Value {
    json!({ "blocked": peek.blocked, "blocked_until_ms": peek.blocked.then_some(peek.at_ms) })
}

pub(super) fn block_text(peek: &Decision) -> String {
    if peek.blocked { format!("blocked until {} UTC", calendar::text(peek.at_ms)) } else { "not blocked".to_owned() }
}

/// Describes the decision of a peek.
pub(super) fn verdict(peek: &Decision) -> String {
    let (limit, wait) = (grouped(peek.limit.into()), span(peek.retry_after_ms.unwrap_or(0)));
    match peek.kind {
        Kind::Allowed => format!("{} of {limit} left", grouped(Reply::Decision(*peek).count())),
        Kind::Denied if peek.blocked => format!("the next call passes in {wait}"),
        Kind::Denied => format!("0 of {limit} left, the next call passes in {wait}"),
        Kind::Saturated => "the key is new, and the store has no room for it".to_owned(),
        Kind::ExceedsLimit => "a limit is 0, so no call passes".to_owned(),
    }
}

/// Describes the usage of a policy as far as it is the same on every plan.
fn used_line((policy, usage): (&Policy, &Usage)) -> String {
    let rate = if let Policy::TokenBucket { .. } = policy { " at this refill rate" } else { "" };
    let time = match policy {
        _ if usage.blocked => " when the block ends".to_owned(),
        Policy::FixedWindow { .. } => format!(", resets in {}", span(usage.reset_after_ms)),
        _ => String::new(),
    };
    format!("  {policy}: {} used{rate}{time}\n", grouped(usage.used.into()))
}

fn view_line((policy, usage): (&Policy, &Usage)) -> String {
    let time = match (policy, usage.reset_after_ms) {
        _ if usage.blocked => " when the block ends".to_owned(),
        (_, 0) => String::new(),
        (Policy::FixedWindow { .. }, ms) => format!(", resets in {}", span(ms)),
        (_, ms) => format!(", more in {}", span(ms)),
    };
    format!("  {policy}: {} used, {} left{time}\n", grouped(usage.used.into()), grouped(usage.remaining.into()))
}
