//! Computes upper bounds on what a policy allows, in integer arithmetic.

use ratelimit_core::{Period, Policy, Window};

const DAY_MS: u64 = 86_400_000;

/// A policy's parameters, with durations in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PolicyParams {
    Fixed { limit: u64, window: Window },
    Bucket { capacity: u64, refill: u64, period_ms: u64 },
    Sliding { limit: u64, window: Window },
}

impl PolicyParams {
    pub(super) fn of(policy: &Policy) -> PolicyParams {
        let window = policy.window();
        match *policy {
            Policy::FixedWindow { limit, .. } => PolicyParams::Fixed { limit, window },
            Policy::SlidingWindow { limit, .. } => PolicyParams::Sliding { limit, window },
            Policy::TokenBucket { capacity, refill, .. } => {
                PolicyParams::Bucket { capacity, refill, period_ms: window.length_ms() }
            }
        }
    }

    /// Returns how many permits an unused key can take at one time. That is also the greatest cost of a request.
    pub(super) fn burst(self) -> u64 {
        match self {
            PolicyParams::Fixed { limit, .. } | PolicyParams::Sliding { limit, .. } => limit,
            PolicyParams::Bucket { capacity, .. } => capacity,
        }
    }

    /// Returns the window or the refill period. For a month or a year it is the longest one.
    pub(super) fn span_ms(self) -> u64 {
        match self {
            PolicyParams::Fixed { window, .. } | PolicyParams::Sliding { window, .. } => window.length_ms(),
            PolicyParams::Bucket { period_ms, .. } => period_ms,
        }
    }

    /// Returns the time in which a key gets its [`sustained`](PolicyParams::sustained) permits: the span, plus a step.
    pub(super) fn cycle_ms(self) -> u64 {
        if let PolicyParams::Sliding { window, .. } = self { window.span_ms() } else { self.span_ms() }
    }

    /// Returns the unit of a calendar window.
    pub(super) fn period(self) -> Option<&'static str> {
        let PolicyParams::Fixed { window: Window::Calendar { period, .. }, .. } = self else { return None };
        Some(period.name())
    }

    /// Returns the step of a stepped window.
    pub(super) fn step(self) -> Option<&'static str> {
        let PolicyParams::Sliding { window: Window::Stepped { step, .. }, .. } = self else { return None };
        Some(step.name())
    }

    /// Returns the permits that a key can take in each [`cycle_ms`](PolicyParams::cycle_ms) in the long run.
    pub(super) fn sustained(self) -> u64 {
        match self {
            PolicyParams::Fixed { limit, .. } | PolicyParams::Sliding { limit, .. } => limit,
            PolicyParams::Bucket { capacity: 0, .. } => 0,
            PolicyParams::Bucket { refill, .. } => refill,
        }
    }

    /// Returns the most permits that a key can take in any period of this length.
    pub(super) fn most_in(self, span_ms: u64) -> u64 {
        match self {
            // A period up to the length of a window touches at most two windows, a slightly longer one three.
            PolicyParams::Fixed { limit, window } => {
                limit.saturating_mul((span_ms.max(1) - 1).div_ceil(shortest_ms(window)) + 1)
            }
            PolicyParams::Sliding { limit, window } => limit.saturating_mul(span_ms.div_ceil(window.length_ms())),
            PolicyParams::Bucket { capacity, refill, period_ms } => {
                let gained = u128::from(span_ms.max(1) - 1) * u128::from(refill) / u128::from(period_ms);
                // A bucket with a great refill is full again after each millisecond.
                let full_each = capacity.saturating_mul(span_ms.max(1));
                capacity.saturating_add(u64::try_from(gained).unwrap_or(u64::MAX)).min(full_each)
            }
        }
    }

    /// Returns the most permits that a key can take in a period of this length that lies in one window of `other`.
    pub(super) fn most_within(self, other: PolicyParams, span_ms: u64) -> u64 {
        match (self, other) {
            // The period contains no boundary of this policy.
            (PolicyParams::Fixed { limit, window }, PolicyParams::Fixed { window: inner, .. })
                if is_tiled_by(window, inner) =>
            {
                limit
            }
            _ => self.most_in(span_ms),
        }
    }

    /// Returns the longest time until a key that took all permits has all of them again.
    pub(super) fn empty_to_full_ms(self) -> u64 {
        match self {
            PolicyParams::Fixed { .. } | PolicyParams::Sliding { .. } => self.cycle_ms(),
            PolicyParams::Bucket { capacity, refill, period_ms } => {
                capacity.saturating_mul(period_ms).div_ceil(refill.max(1))
            }
        }
    }

    /// Returns whether `other` makes this policy redundant, because this one allows everything that `other` does.
    pub(super) fn is_redundant_with(self, other: PolicyParams) -> bool {
        match (self, other) {
            (PolicyParams::Fixed { limit, window }, PolicyParams::Fixed { limit: theirs, window: inner })
                if is_tiled_by(window, inner) =>
            {
                // Rounded up, because a year has 12 months that are not all the longest.
                theirs.saturating_mul(window.length_ms().div_ceil(inner.length_ms())) <= limit
            }
            (PolicyParams::Sliding { limit, window }, PolicyParams::Sliding { limit: theirs, window: same })
                if window == same =>
            {
                theirs <= limit
            }
            (PolicyParams::Fixed { limit, .. } | PolicyParams::Sliding { limit, .. }, _) => {
                other.most_in(self.cycle_ms()) <= limit
            }
            (
                PolicyParams::Bucket { capacity, refill, period_ms },
                PolicyParams::Bucket { capacity: less, refill: slower, period_ms: longer_ms },
            ) => {
                less <= capacity
                    && u128::from(slower) * u128::from(period_ms) <= u128::from(refill) * u128::from(longer_ms)
            }
            (PolicyParams::Bucket { .. }, _) => false,
        }
    }
}

fn shortest_ms(window: Window) -> u64 {
    match window {
        Window::Calendar { period: Period::Month { .. }, .. } => 28 * DAY_MS,
        Window::Calendar { period: Period::Year, .. } => 365 * DAY_MS,
        _ => window.length_ms(),
    }
}

/// Returns whether each boundary of a fixed window is also one of `inner`.
fn is_tiled_by(window: Window, inner: Window) -> bool {
    // Months and years differ by whole days.
    let grain_ms = if shortest_ms(window) < window.length_ms() { DAY_MS } else { window.length_ms() };
    let boundary_ms = window.bounds_ms(0).end;
    let is_year = matches!(window, Window::Calendar { period: Period::Year, .. });
    let is_month = matches!(inner, Window::Calendar { period: Period::Month { .. }, .. });
    let fits = shortest_ms(inner) == inner.length_ms() && grain_ms.is_multiple_of(inner.length_ms());
    window == inner || ((fits || (is_year && is_month)) && inner.bounds_ms(boundary_ms).start == boundary_ms)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use ratelimit_core::{Config, Limiter, Policy};
    use std::time::Duration;

    fn small() -> impl Strategy<Value = Policy> {
        let ms = Duration::from_millis;
        prop_oneof![
            (0u64..5, 1u64..12).prop_map(move |(limit, window)| Policy::fixed_window(limit, ms(window))),
            (0u64..5, 1u64..12).prop_map(move |(limit, window)| Policy::sliding_window(limit, ms(window))),
            (0u64..5, 1u64..4, 1u64..12).prop_map(move |(capacity, refill, period)| Policy::token_bucket(
                capacity,
                refill,
                ms(period)
            )),
        ]
    }

    /// Takes all permits that are free from `start` on, and returns how many were taken in each millisecond.
    fn greedy(policies: &[Policy], start: u64, length: u64) -> Vec<u64> {
        let limiter = Limiter::from_config(Config::stack(policies).max_identities(1)).unwrap();
        let granted = |now: u64| (0..9).filter(|_| limiter.check_at("k", now, 1).unwrap().is_allowed()).count() as u64;
        (start..start + length).map(granted).collect()
    }

    #[test]
    fn a_fixed_window_allows_twice_its_limit_at_a_boundary() {
        let fixed = PolicyParams::of(&"100/minute".parse().unwrap());
        assert_eq!([1, 2, 60_000, 60_001, 60_002].map(|span_ms| fixed.most_in(span_ms)), [100, 200, 200, 200, 300]);
        let bucket = PolicyParams::of(&"bucket 10 + 1/s".parse().unwrap());
        assert_eq!([1, 1000, 1001, 10_001].map(|span_ms| bucket.most_in(span_ms)), [10, 10, 11, 20]);
        assert_eq!(bucket.empty_to_full_ms(), 10_000);
    }

    proptest! {
        #[test]
        fn no_key_exceeds_the_bound_and_a_greedy_one_reaches_it(policy in small(), span_ms in 1u64..30) {
            let most = PolicyParams::of(&policy).most_in(span_ms);
            let best = (0..12)
                .flat_map(|start| {
                    let granted = greedy(std::slice::from_ref(&policy), start, 60);
                    let length = usize::try_from(span_ms).unwrap();
                    granted.windows(length).map(|span| span.iter().sum::<u64>()).collect::<Vec<_>>()
                })
                .max();
            let spills = match PolicyParams::of(&policy) {
                // A bucket that is filled nearly completely each millisecond loses parts of permits.
                PolicyParams::Bucket { capacity, refill, period_ms } => refill + period_ms > capacity * period_ms,
                _ => false,
            };
            prop_assert!(best == Some(most) || spills && best < Some(most), "{best:?} of {most}");
        }

        #[test]
        fn no_key_uses_up_a_window_earlier_than_explained(policy in small(), limit in 1u64..20, start in 0u64..12) {
            let policies = [Policy::sliding_window(limit, Duration::from_millis(40)), policy];
            let mut taken = 0;
            let reached_ms = greedy(&policies, start, 40).into_iter().position(|permits| {
                taken += permits;
                taken >= limit
            });
            let said_ms = crate::explain::used_up_after_ms(&policies.each_ref().map(PolicyParams::of), 0);
            if let (Some(said_ms), Some(reached_ms)) = (said_ms, reached_ms) {
                prop_assert!(said_ms <= reached_ms as u64, "{said_ms} for {reached_ms}");
            }
        }

        #[test]
        fn an_idle_policy_changes_no_decision(
            one in small(),
            other in small(),
            calls in proptest::collection::vec((0u64..4, 1u64..4), 1..60),
        ) {
            if PolicyParams::of(&one).is_redundant_with(PolicyParams::of(&other)) {
                let both = Limiter::from_config(Config::stack([one, other.clone()])).unwrap();
                let alone = Limiter::new(other).unwrap();
                let mut now = 0;
                for (step, cost) in calls {
                    now += step;
                    let allowed = |limiter: &Limiter| limiter.check_at("k", now, cost).unwrap().is_allowed();
                    prop_assert_eq!(allowed(&both), allowed(&alone));
                }
            }
        }
    }
}
