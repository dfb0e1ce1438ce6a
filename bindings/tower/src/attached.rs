//! The limits that are attached to a request's route.

use crate::batch::Batch;
use crate::correction::ChargeState;
use crate::key::RequestKey;
use crate::settings::{Chosen, Picked, Settings};
use http::Extensions;
use ratelimit_core::http::AttachedLimit;
use ratelimit_core::{AsKey, DecidedBy, Decision};
use std::sync::Arc;

/// One layer's limit and its decision for a request. Inner layers find it in the request's extensions, so the innermost
/// one can write the headers for all limits. The handler finds it there too, to correct the charge.
pub(crate) struct Attached {
    pub(crate) settings: Arc<Settings>,
    picked: Picked,
    /// `None` if the limit does not apply to the request. One that costs 0 has a key, but no decision.
    pub(crate) key: Option<RequestKey>,
    /// `None` if the limit was not checked.
    pub(crate) decision: Option<Decision>,
    /// Whether the request was checked as a preflight, under a key of its own.
    pub(crate) is_preflight: bool,
    pub(crate) state: ChargeState,
    outer: Option<Arc<Attached>>,
    batch: Batch,
}

/// The request extension with the entry of the nearest enclosing layer.
struct Innermost(Arc<Attached>);

/// It is cloned only together with its request.
impl Clone for Innermost {
    fn clone(&self) -> Innermost {
        self.0.batch.note_copy();
        Innermost(Arc::clone(&self.0))
    }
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
    let mut all: Vec<_> = Attached::all(extensions).filter_map(|one| one.decision).collect();
    all.reverse();
    all
}

impl Attached {
    #[inline(always)]
    pub(crate) fn new(
        settings: &Arc<Settings>,
        picked: Picked,
        key: Option<RequestKey>,
        decision: Option<Decision>,
        outer: Option<Arc<Attached>>,
    ) -> Attached {
        Attached {
            settings: Arc::clone(settings),
            picked,
            key,
            decision,
            is_preflight: false,
            state: ChargeState::default(),
            outer,
            batch: Batch::default(),
        }
    }

    /// Returns the entries of the layers that a request has passed, innermost first.
    pub(crate) fn all(extensions: &Extensions) -> impl Iterator<Item = &Arc<Attached>> {
        let innermost = extensions.get::<Innermost>().map(|innermost| &innermost.0);
        std::iter::successors(innermost, |one| one.outer.as_ref())
    }

    /// Adds this entry to the extensions of a request that goes on to the inner service.
    pub(crate) fn pass_on(self: &Arc<Self>, extensions: &mut Extensions) {
        if self.key.is_some() {
            for outer in self.outer_limits() {
                outer.batch.note_allowed_by(&self.settings);
            }
        }
        extensions.insert(Innermost(Arc::clone(self)));
    }

    /// Returns whether this layer has allowed a copy of the request, such as an earlier item of a batch.
    pub(crate) fn has_allowed_a_copy(&self) -> bool {
        self.outer_limits().any(|outer| outer.batch.was_allowed_by(&self.settings))
    }

    /// Removes the enclosing layer's entry from the extensions.
    pub(crate) fn outer(extensions: &mut Extensions) -> Option<Arc<Attached>> {
        extensions.remove::<Innermost>().map(|innermost| innermost.0)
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
            && self.key.as_ref().map(AsKey::as_key) == other.key.as_ref().map(AsKey::as_key)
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
        let is_rolled_back = self.settings.roll_back && !only_counts && self.state.is_held();
        if is_rolled_back && decision.decided_by != DecidedBy::Nobody {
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
