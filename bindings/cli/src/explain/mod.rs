//! Explains a limit: how many requests it allows, and how much memory it needs.

mod args;
mod bound;
mod debt;
mod words;

pub(crate) use args::ExplainArgs;

use crate::failure::Failure;
use bound::PolicyParams;
use debt::Debt;
use ratelimit_core::driver::small_bucket_warning;
use ratelimit_core::{Config, Limiter};
use serde::Serialize;

/// The numbers of a limit. The JSON has its members in this order.
#[derive(Debug, Serialize)]
pub(crate) struct Explanation {
    limit: String,
    policies: Vec<PolicyExplanation>,
    /// The most permits that an unused key can take at one time, and the greatest cost of a request.
    burst: u64,
    /// The index of the policy that allows the least in the long run.
    slowest: Option<usize>,
    sweep_interval_ms: u64,
    max_identities: u64,
    bytes_per_identity_at_worst: u64,
    bytes_at_worst: u64,
}

#[derive(Debug, Serialize)]
struct PolicyExplanation {
    policy: String,
    #[serde(skip)]
    numbers: PolicyParams,
    algorithm: &'static str,
    /// The unit of a calendar window. `span_ms` is then its longest length.
    period: Option<&'static str>,
    /// The step of a stepped window.
    step: Option<&'static str>,
    burst: u64,
    /// The permits in each span in the long run.
    sustained: u64,
    span_ms: u64,
    /// The most permits in any period of that length.
    most_in_any_span: u64,
    empty_to_full_ms: u64,
    /// The index of a policy that is always stricter than this one.
    idle_beside: Option<usize>,
    /// The time after which this policy can be used up, unless a single burst does that or nothing can.
    used_up_after_ms: Option<u64>,
    /// Why a bucket cannot reach its sustained rate, or record much debt, and what to write instead.
    warning: Option<String>,
    /// Set for a bucket that cannot record its whole capacity as debt.
    debt: Option<Debt>,
}

impl Explanation {
    /// Computes the numbers of a limit.
    pub(crate) fn new(args: &ExplainArgs) -> Result<Explanation, Failure> {
        let config = Config::stack(args.limit.policies.clone()).max_identities(args.max_identities);
        let limiter = Limiter::from_config(config).map_err(|error| Failure::Usage(error.to_string()))?;
        let numbers: Vec<PolicyParams> = limiter.policies().iter().map(PolicyParams::of).collect();
        let bytes = limiter.max_bytes_per_identity();
        let policies = limiter.policies().iter().enumerate().map(|(index, policy)| PolicyExplanation {
            policy: policy.to_string(),
            numbers: numbers[index],
            algorithm: numbers[index].algorithm(),
            period: numbers[index].period(),
            step: numbers[index].step(),
            burst: numbers[index].burst(),
            sustained: numbers[index].sustained(),
            span_ms: numbers[index].span_ms(),
            most_in_any_span: numbers[index].most_in(numbers[index].span_ms()),
            empty_to_full_ms: numbers[index].empty_to_full_ms(),
            idle_beside: idle_beside(&numbers, index),
            used_up_after_ms: used_up_after_ms(&numbers, index),
            warning: small_bucket_warning(policy),
            debt: Debt::of(numbers[index]),
        });
        Ok(Explanation {
            limit: args.limit.to_string(),
            policies: policies.collect(),
            burst: numbers.iter().map(|policy| policy.burst()).min().unwrap_or(0),
            slowest: slowest(&numbers),
            sweep_interval_ms: limiter.sweep_interval_ms(),
            max_identities: limiter.max_identities(),
            bytes_per_identity_at_worst: bytes,
            bytes_at_worst: bytes.saturating_mul(limiter.max_identities()),
        })
    }

    /// Returns the explanation as indented JSON.
    pub(crate) fn json(&self) -> serde_json::Result<String> {
        serde_json::to_string_pretty(self).map(|json| json + "\n")
    }
}

/// Finds a policy that makes the one at `index` redundant. Of two equal policies, only the later one is redundant.
fn idle_beside(policies: &[PolicyParams], index: usize) -> Option<usize> {
    let policy = policies[index];
    (0..policies.len()).find(|&other| {
        let mutual = policies[other].is_redundant_with(policy);
        other != index && policy.is_redundant_with(policies[other]) && (!mutual || other < index)
    })
}

/// Finds the policy that allows the least in the long run.
fn slowest(policies: &[PolicyParams]) -> Option<usize> {
    // Rates are fractions, and are compared by their cross products.
    let slower = |&one: &usize, &other: &usize| {
        let (one, other) = (policies[one], policies[other]);
        let product =
            |permits: PolicyParams, span: PolicyParams| u128::from(permits.sustained()) * u128::from(span.cycle_ms());
        product(one, other).cmp(&product(other, one))
    };
    (0..policies.len()).min_by(slower)
}

/// Returns the time after which a window can be used up, if a key takes all that the other policies allow, bursts
/// included. It is `None` if they allow the whole limit at once, or never within the window.
fn used_up_after_ms(policies: &[PolicyParams], index: usize) -> Option<u64> {
    let policy = policies[index];
    let (PolicyParams::Fixed { limit, window } | PolicyParams::Sliding { limit, window }) = policy else { return None };
    let is_used_up = |after_ms: u64| policies.iter().all(|other| other.most_within(policy, after_ms + 1) >= limit);
    let (mut before_ms, mut after_ms) = (0, window.length_ms() - 1);
    if is_used_up(before_ms) || !is_used_up(after_ms) || idle_beside(policies, index).is_some() {
        return None;
    }
    while before_ms + 1 < after_ms {
        let middle_ms = before_ms.midpoint(after_ms);
        *(if is_used_up(middle_ms) { &mut after_ms } else { &mut before_ms }) = middle_ms;
    }
    Some(after_ms)
}
