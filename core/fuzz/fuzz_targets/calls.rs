//! Any calls at any times: a peek foretells its check, nothing passes its limit, rows stay within the cap.
#![no_main]

use arbitrary::Arbitrary;
use libfuzzer_sys::fuzz_target;
use ratelimit_core::{AsKey, Config, Decision, Limiter, Policy, check_all_at};
use std::time::Duration;

#[derive(Arbitrary, Debug)]
enum Rule {
    Fixed { limit: u32, window_ms: u64 },
    Sliding { limit: u32, window_ms: u64 },
    Bucket { capacity: u32, refill: u32, period_ms: u64 },
}

#[derive(Arbitrary, Debug)]
enum Call {
    Check { key: u8, step_ms: i32, cost: u8 },
    CheckAnywhere { key: u8, now_ms: u64, cost: u64 },
    Refund { key: u8, back: u8 },
    Charge { key: u8, cost: u32 },
    Settle { key: u8, back: u8, cost: u32 },
    Block { key: u8, ms: u64 },
    CheckAll { parts: Vec<([u8; 1], u8)> },
    View { limits: [u32; 4] },
    SaveAndRestore,
    Remaining { key: u8 },
    Reset { key: u8 },
    Sweep,
    Clear,
}

#[derive(Arbitrary, Debug)]
struct World {
    rules: Vec<Rule>,
    max_identities: u8,
    lockout_ms: Option<u32>,
    start_ms: u32,
    calls: Vec<Call>,
}

fn policy(rule: &Rule) -> Policy {
    match *rule {
        Rule::Fixed { limit, window_ms } => Policy::fixed_window(limit.into(), Duration::from_millis(window_ms)),
        Rule::Sliding { limit, window_ms } => Policy::sliding_window(limit.into(), Duration::from_millis(window_ms)),
        Rule::Bucket { capacity, refill, period_ms } => {
            Policy::token_bucket(capacity.into(), refill.into(), Duration::from_millis(period_ms))
        }
    }
}

/// Checks, after a peek that has to say the same unless the check locks out.
fn check(limiter: &Limiter, key: u8, now_ms: u64, cost: u64) -> Option<Decision> {
    let peeked = limiter.peek_at([key], now_ms, cost);
    let decision = limiter.check_at([key], now_ms, cost);
    match (&peeked, &decision) {
        (Ok(peeked), Ok(made)) if made.blocked && !peeked.blocked => {
            assert!(!peeked.is_allowed() && made.retry_after_ms >= peeked.retry_after_ms);
        }
        _ => assert_eq!(peeked, decision),
    }
    let decision = decision.ok()?;
    assert!(decision.remaining <= decision.limit);
    assert!(decision.at_ms >= now_ms);
    Some(decision)
}

fuzz_target!(|world: World| {
    let policies: Vec<Policy> = world.rules.iter().map(policy).collect();
    let mut config = Config::stack(policies).max_identities(world.max_identities.into());
    config.lockout_ms = world.lockout_ms.map(u64::from);
    let Ok(mut limiter) = Limiter::from_config(config) else { return };
    let mut now_ms = u64::from(world.start_ms);
    let mut decisions = Vec::new();
    for call in world.calls {
        match call {
            Call::Check { key, step_ms, cost } => {
                now_ms = now_ms.saturating_add_signed(step_ms.into());
                decisions.extend(check(&limiter, key, now_ms, cost.into()));
            }
            Call::CheckAnywhere { key, now_ms, cost } => decisions.extend(check(&limiter, key, now_ms, cost)),
            Call::Refund { key, back } => {
                if let Some(decision) = decisions.iter().rev().nth(back.into()) {
                    let given = limiter.refund_at([key], decision, now_ms).expect("the time is in range");
                    assert!(given <= decision.cost);
                }
            }
            Call::Charge { key, cost } => decisions.extend(limiter.charge_at([key], now_ms, cost.into())),
            Call::Settle { key, back, cost } => {
                if let Some(decision) = decisions.iter().rev().nth(back.into()) {
                    let change = limiter.settle_at([key], decision, now_ms, cost.into()).expect("all is in range");
                    assert!((-i64::from(decision.cost)..=cost.into()).contains(&change));
                }
            }
            Call::Block { key, ms } => {
                if let Ok(decision) = limiter.block_at([key], now_ms, ms) {
                    assert!(!decision.blocked || decision.retry_after_ms >= Some(ms));
                }
            }
            Call::CheckAll { parts } => {
                let parts: Vec<_> =
                    parts.iter().map(|(key, cost)| (&limiter, key.as_key(), u64::from(*cost))).collect();
                if let Ok(got) = check_all_at(&parts, now_ms) {
                    assert_eq!(got.decisions.len(), if got.is_allowed() { parts.len() } else { 0 });
                    decisions.extend(got.decisions);
                }
            }
            Call::View { limits } => {
                let mut policies = limiter.policies().to_vec();
                for (policy, new) in policies.iter_mut().zip(limits) {
                    if let Policy::FixedWindow { limit, .. } | Policy::SlidingWindow { limit, .. } = policy {
                        *limit = new.into();
                    }
                }
                limiter = limiter.with_policies(&policies).unwrap_or(limiter);
            }
            Call::SaveAndRestore => {
                limiter.restore_at(&limiter.save(), now_ms).expect("a limiter reads what it has saved");
            }
            Call::Remaining { key } => {
                let remaining = limiter.remaining_at([key], now_ms).expect("the time is in range");
                assert!(limiter.policies().iter().all(|policy| u64::from(remaining) <= most(policy)));
            }
            Call::Reset { key } => {
                limiter.reset([key]);
            }
            Call::Sweep => {
                limiter.sweep_at(now_ms).expect("the time is in range");
            }
            Call::Clear => limiter.clear(),
        }
        assert!(limiter.len() <= limiter.max_identities());
    }
});

fn most(policy: &Policy) -> u64 {
    match policy {
        Policy::FixedWindow { limit, .. } | Policy::SlidingWindow { limit, .. } => *limit,
        Policy::TokenBucket { capacity, .. } => *capacity,
    }
}
