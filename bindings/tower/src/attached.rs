//! The limits that are attached to a request's route.

use crate::batch::Batch;
use crate::settings::{Chosen, Picked, Settings};
use http::Extensions;
use ratelimit_core::http::AttachedLimit;
use ratelimit_core::{DecidedBy, Decision};
use std::sync::Arc;

/// One layer's limit and its decision for a request. Inner layers find it in the request's extensions, so the innermost
/// one can write the headers for all limits.
#[derive(Clone)]
pub(crate) struct Attached {
    pub(crate) settings: Arc<Settings>,
    picked: Picked,
    /// `None` if the limit was not checked.
    pub(crate) decision: Option<Decision>,
    /// Of the key that was checked, if there are dry runs.
    pub(crate) fingerprint: u32,
    outer: Option<Arc<Attached>>,
    batch: Batch,
}

/// Returns the decisions of the limits that wrap a handler, outermost first, including dry runs. A limit has no
/// decision if it was not checked because the request was skipped, was free, or had no key.
///
/// ```
/// async fn quota(extensions: ratelimit_tower::http::Extensions) -> String {
///     let decisions = ratelimit_tower::decisions(&extensions);
///     decisions.last().map_or("no limit".to_owned(), |decision| format!("{} left", decision.remaining))
/// }
/// let app: axum::Router = axum::Router::new().route("/quota", axum::routing::get(quota));
/// ```
#[must_use]
pub fn decisions(extensions: &Extensions) -> Vec<Decision> {
    let limits = std::iter::successors(extensions.get::<Attached>(), |one| one.outer.as_deref());
    let mut all: Vec<_> = limits.filter_map(|one| one.decision).collect();
    all.reverse();
    all
}

impl Attached {
    pub(crate) fn new(
        settings: &Arc<Settings>,
        picked: Picked,
        decision: Option<Decision>,
        outer: Option<Arc<Attached>>,
    ) -> Attached {
        Attached { settings: Arc::clone(settings), picked, decision, fingerprint: 0, outer, batch: Batch::default() }
    }

    /// Adds this entry to the extensions of a request that goes on to the inner service.
    pub(crate) fn pass_on(&self, extensions: &mut Extensions) {
        if self.decision.is_some() {
            for outer in self.outer_limits() {
                outer.batch.note_allowed_by(&self.settings);
            }
        }
        // A clone would count as a copy of the request, and allocate.
        let mut entry = Attached::new(&self.settings, self.picked.clone(), self.decision, self.outer.clone());
        entry.fingerprint = self.fingerprint;
        extensions.insert(entry);
    }

    /// Returns whether this layer has allowed a copy of the request, such as an earlier item of a batch.
    pub(crate) fn has_allowed_a_copy(&self) -> bool {
        self.outer_limits().any(|outer| outer.batch.was_allowed_by(&self.settings))
    }

    /// Removes the enclosing layer's entry from the extensions.
    pub(crate) fn outer(extensions: &mut Extensions) -> Option<Arc<Attached>> {
        extensions.remove().map(Arc::new)
    }

    pub(crate) fn has_outer(&self) -> bool {
        self.outer.is_some()
    }

    /// Returns the enclosing layers, innermost first.
    pub(crate) fn outer_limits(&self) -> impl Iterator<Item = &Attached> {
        std::iter::successors(self.outer.as_deref(), |one| one.outer.as_deref())
    }

    /// Returns whether both have checked the request against one counter.
    pub(crate) fn has_same_counter(&self, other: &Attached) -> bool {
        self.decision.is_some()
            && other.decision.is_some()
            && self.fingerprint == other.fingerprint
            && self.limited().zip(other.limited()).is_some_and(|(own, its)| own.shares_counters(its))
    }

    /// Returns the limit; none if the layer chose none for the request.
    pub(crate) fn limited(&self) -> Option<Chosen<'_>> {
        self.settings.picked(&self.picked)
    }

    /// Returns the decision that a response shows if an inner limit denies the request.
    fn shown_after_inner_denial(&self) -> Option<Decision> {
        let mut decision = self.decision?;
        let only_counts = self.limited().is_some_and(Chosen::only_counts);
        if self.settings.roll_back && !only_counts && decision.decided_by != DecidedBy::Nobody {
            decision.remaining = decision.remaining.saturating_add(decision.cost).min(decision.limit);
        }
        Some(decision)
    }

    /// Pairs this layer's limit with the decision to show for it. A dry run is not shown, and takes no name.
    fn entry<'a>(&'a self, decision: Option<&'a Decision>) -> Option<AttachedLimit<'a>> {
        let terms = self.limited().filter(|_| !self.settings.dry_run)?.terms();
        Some(decision.map_or(AttachedLimit::not_asked(terms), |decision| AttachedLimit::new(terms, decision)))
    }

    /// Calls a function with the limits of all layers, outermost first. `rolls_back` is whether this layer's denial
    /// rolls back the others.
    pub(crate) fn with_all<T>(&self, rolls_back: bool, call: impl FnOnce(&[AttachedLimit<'_>]) -> T) -> T {
        let own = self.entry(self.decision.as_ref());
        if !self.has_outer() {
            // Most requests have one limit, which needs no allocation.
            return call(own.as_slice());
        }
        let outer: Vec<_> = self
            .outer_limits()
            .map(|one| (one, if rolls_back { one.shown_after_inner_denial() } else { one.decision }))
            .collect();
        let entries = outer.iter().rev().filter_map(|(one, decision)| one.entry(decision.as_ref()));
        call(&entries.chain(own).collect::<Vec<_>>())
    }
}
