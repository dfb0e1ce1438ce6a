//! Worlds of several limiters with views, charges, blocks, usage and `check_all`.

#![allow(missing_docs, clippy::missing_errors_doc, reason = "the words and the failures are the contract's own")]

use std::io::Result as IoResult;

use serde::{Deserialize, Deserializer};

use crate::key::from_hex;
use crate::worlds::generated;
use crate::{Decision, Failure, Key, Limiter, Restored, Stats, Vectors};

/// A limiter that has the operations of these worlds.
pub trait Quotas: Limiter + Sized {
    fn with_limits(&self, limits: &str) -> Result<Self, Failure>;
    fn charge(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure>;
    fn amend(&self, key: &Key, permits: i64, at_ms: u64, age_ms: u64, now_ms: u64) -> Result<Decision, Failure>;
    fn settle(&self, key: &Key, decision: &Decision, cost: u64, now_ms: u64) -> Result<i64, Failure>;
    fn block(&self, key: &Key, ms: u64, now_ms: u64) -> Result<Decision, Failure>;
    fn usage(&self, key: &Key, now_ms: u64) -> Result<Vec<Usage>, Failure>;
    fn check_all(parts: &[(&Self, &str, u64)], now_ms: u64) -> Result<Decisions, Failure>;
}

#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Decisions {
    pub decisions: Vec<Decision>,
    pub index: Option<usize>,
    pub refusal: Option<Decision>,
}

#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Usage {
    /// The index of the policy.
    pub policy: u64,
    pub limit: u64,
    pub used: u64,
    pub remaining: u64,
    pub reset_after_ms: u64,
    pub blocked: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QuotaWorld {
    #[serde(rename = "type")]
    _type: String,
    name: String,
    why: String,
    needs: Vec<Need>,
    limiters: Vec<Setup>,
    steps: Vec<Step>,
}

/// What a subject must have for a world.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Need {
    /// The step `amend`, which charges as of an earlier time.
    Amend,
    /// A view changes a token bucket.
    BucketViews,
    /// Time goes back.
    OldTime,
    /// The steps `save` and `restore`.
    Save,
    /// A cap, or the steps `sweep`, `len` and `stats`.
    Table,
    /// The step `usage`.
    Usage,
}

/// Describes a limiter with counts of its own.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Setup {
    /// A policy string, which can have calendars and steps.
    pub limits: String,
    pub max_identities: Option<u64>,
    pub lockout_ms: Option<u64>,
}

#[derive(Debug, Deserialize)]
struct Step {
    /// An index into the world's limiters.
    #[serde(default)]
    limiter: usize,
    /// If present, the call goes to `with_limits(view)` of that limiter.
    view: Option<String>,
    #[serde(flatten)]
    call: Call,
    expect: Answer,
}

/// `of` is the number, from 0, of the step that made the decision.
#[derive(Debug, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case", deny_unknown_fields)]
enum Call {
    Check { key: Key, cost: u64, now_ms: u64 },
    Peek { key: Key, cost: u64, now_ms: u64 },
    Charge { key: Key, cost: u64, now_ms: u64 },
    Amend { key: Key, permits: i64, at_ms: u64, age_ms: u64, now_ms: u64 },
    Block { key: Key, ms: u64, now_ms: u64 },
    Settle { key: Key, of: usize, cost: u64, now_ms: u64 },
    Refund { key: Key, of: usize, now_ms: u64 },
    Remaining { key: Key, now_ms: u64 },
    Usage { key: Key, now_ms: u64 },
    Reset { key: Key },
    CheckAll { parts: Vec<Part>, now_ms: u64 },
    WithLimits,
    Sweep { now_ms: u64 },
    Len,
    Stats,
    Save,
    Restore { bytes: Bytes, now_ms: u64 },
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Part {
    limiter: usize,
    view: Option<String>,
    key: TextKey,
    cost: u64,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct TextKey {
    text: String,
}

#[derive(Debug, PartialEq, Deserialize)]
struct Bytes(#[serde(deserialize_with = "hex")] Vec<u8>);

fn hex<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
    from_hex(&String::deserialize(from)?).map_err(serde::de::Error::custom)
}

#[derive(Debug, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Answer {
    Error(Failure),
    Change(i64),
    Refunded(u64),
    Remaining(u64),
    Usage(Vec<Usage>),
    HadRow(bool),
    Removed(u64),
    Len(u64),
    Stats(Stats),
    Bytes(Bytes),
    View,
    #[serde(untagged)]
    Decision(Decision),
    #[serde(untagged)]
    Restored(Restored),
    #[serde(untagged)]
    All(Decisions),
}

/// Returns the committed worlds, and after them so many random ones of a seed, half as many with calendars, steps and
/// usage, half as many with views of buckets, and half as many with late charges.
pub fn worlds(seed: u64, random: usize) -> IoResult<Vec<QuotaWorld>> {
    let committed = Vectors::load_listed_as(|index| index.quota_files)?.into_iter().map(|(_, world)| world);
    let calendars = generated("--calendars", seed, random / 2)?;
    let buckets = generated("--buckets", seed, random / 2)?;
    let amendments = Vectors::load_listed_as(|index| index.amend_files)?.into_iter().map(|(_, world)| world);
    let amendments = amendments.chain(generated("--amendments", seed, random / 2)?);
    Ok(committed
        .chain(generated("--quotas", seed, random)?)
        .chain(calendars)
        .chain(buckets)
        .chain(amendments)
        .collect())
}

/// Runs the worlds on limiters of `make`, and returns how many there were.
///
/// # Panics
/// If an answer differs. The name of a random world has its seed.
pub fn assert_worlds<'a, Q: Quotas>(
    worlds: impl IntoIterator<Item = &'a QuotaWorld>,
    make: impl Fn(&Setup) -> Q,
) -> usize {
    let outcomes: Vec<_> = worlds.into_iter().map(|world| world.difference(&make)).collect();
    let differences: Vec<_> = outcomes.iter().filter_map(Option::as_deref).collect();
    let first = &differences[..differences.len().min(8)];
    assert!(first.is_empty(), "{} of {} worlds differ:\n{}", differences.len(), outcomes.len(), first.join("\n"));
    outcomes.len()
}

impl QuotaWorld {
    #[must_use]
    pub fn needs_only(&self, available: &[Need]) -> bool {
        self.needs.iter().all(|need| available.contains(need))
    }

    /// Tells whether the world has a lockout or a `check_all`, which consist of several operations.
    #[must_use]
    pub fn is_composed(&self) -> bool {
        self.limiters.iter().any(|setup| setup.lockout_ms.is_some())
            || self.steps.iter().any(|step| matches!(step.call, Call::CheckAll { .. }))
    }

    fn difference<Q: Quotas>(&self, make: impl Fn(&Setup) -> Q) -> Option<String> {
        let limiters: Vec<_> = self.limiters.iter().map(make).collect();
        self.steps.iter().enumerate().find_map(|(number, step)| {
            let got = self.answer(&limiters, step).unwrap_or_else(Answer::Error);
            let QuotaWorld { name, why, limiters, .. } = self;
            (got != step.expect).then(|| format!("{name}: {why}\n  {limiters:?}\n  {number}: {step:?}\n  got {got:?}"))
        })
    }

    fn answer<Q: Quotas>(&self, limiters: &[Q], step: &Step) -> Result<Answer, Failure> {
        let view = view(&limiters[step.limiter], step.view.as_deref())?;
        let limiter = view.as_ref().unwrap_or(&limiters[step.limiter]);
        Ok(match &step.call {
            Call::Check { key, cost, now_ms } => Answer::Decision(limiter.check(key, *cost, *now_ms)?),
            Call::Peek { key, cost, now_ms } => Answer::Decision(limiter.peek(key, *cost, *now_ms)?),
            Call::Charge { key, cost, now_ms } => Answer::Decision(limiter.charge(key, *cost, *now_ms)?),
            Call::Amend { key, permits, at_ms, age_ms, now_ms } => {
                Answer::Decision(limiter.amend(key, *permits, *at_ms, *age_ms, *now_ms)?)
            }
            Call::Block { key, ms, now_ms } => Answer::Decision(limiter.block(key, *ms, *now_ms)?),
            Call::Settle { key, of, cost, now_ms } => {
                Answer::Change(limiter.settle(key, self.made(*of), *cost, *now_ms)?)
            }
            Call::Refund { key, of, now_ms } => Answer::Refunded(limiter.refund(key, self.made(*of), *now_ms)?),
            Call::Remaining { key, now_ms } => Answer::Remaining(limiter.remaining(key, *now_ms)?),
            Call::Usage { key, now_ms } => Answer::Usage(limiter.usage(key, *now_ms)?),
            Call::Reset { key } => Answer::HadRow(limiter.reset(key)),
            Call::CheckAll { parts, now_ms } => Answer::All(check_all(limiters, parts, *now_ms)?),
            Call::WithLimits => Answer::View,
            Call::Sweep { now_ms } => Answer::Removed(limiter.sweep(*now_ms)?),
            Call::Len => Answer::Len(limiter.len()),
            Call::Stats => Answer::Stats(limiter.stats()),
            Call::Save => Answer::Bytes(Bytes(limiter.save())),
            Call::Restore { bytes, now_ms } => Answer::Restored(limiter.restore(&bytes.0, *now_ms)?),
        })
    }

    fn made(&self, step: usize) -> &Decision {
        let Answer::Decision(decision) = &self.steps[step].expect else { unreachable!("step {step} decides nothing") };
        decision
    }
}

fn view<Q: Quotas>(limiter: &Q, limits: Option<&str>) -> Result<Option<Q>, Failure> {
    limits.map(|limits| limiter.with_limits(limits)).transpose()
}

fn check_all<Q: Quotas>(limiters: &[Q], parts: &[Part], now_ms: u64) -> Result<Decisions, Failure> {
    let views = parts.iter().map(|part| view(&limiters[part.limiter], part.view.as_deref()));
    let views: Vec<_> = views.collect::<Result<_, _>>()?;
    let parts = parts.iter().zip(&views);
    let parts =
        parts.map(|(part, view)| (view.as_ref().unwrap_or(&limiters[part.limiter]), &*part.key.text, part.cost));
    Q::check_all(&parts.collect::<Vec<_>>(), now_ms)
}
