//! The limits that are attached to a request's route.

use crate::settings::{Chosen, Picked, Settings};
use http::Extensions;
use ratelimit_core::Decision;
use ratelimit_core::http::AttachedLimit;
use std::sync::Arc;

/// One layer's limit and its decision for a request. Inner layers find it in the request's extensions, so the innermost
/// one can write the headers for all limits.
#[derive(Clone)]
pub(crate) struct Attached {
    pub(crate) settings: Arc<Settings>,
    picked: Picked,
    /// `None` if the limit was not checked.
    pub(crate) decision: Option<Decision>,
    outer: Option<Arc<Attached>>,
}

/// Returns the decisions of the limits that wrap a handler, outermost first, including dry runs. A limit has no
/// decision if it was not checked because the request was skipped, was free, or had no key.
///
/// ```
/// async fn quota(extensions: axum::http::Extensions) -> String {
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
        Attached { settings: Arc::clone(settings), picked, decision, outer }
    }

    /// Removes the enclosing layer's entry from the extensions.
    pub(crate) fn outer(extensions: &mut Extensions) -> Option<Arc<Attached>> {
        extensions.remove().map(Arc::new)
    }

    pub(crate) fn has_outer(&self) -> bool {
        self.outer.is_some()
    }

    /// Returns the limit; none if the layer chose none for the request.
    pub(crate) fn limited(&self) -> Option<Chosen<'_>> {
        self.settings.picked(&self.picked)
    }

    /// Returns this layer's limit as a response shows it. A dry run is not shown.
    fn shown(&self) -> Option<AttachedLimit<'_>> {
        let terms = self.limited()?.terms();
        Some(match self.decision.as_ref().filter(|_| !self.settings.dry_run) {
            Some(decision) => AttachedLimit::new(terms, decision),
            None => AttachedLimit::not_asked(terms),
        })
    }

    /// Calls a function with the limits of all layers, outermost first.
    pub(crate) fn with_all<T>(&self, call: impl FnOnce(&[AttachedLimit<'_>]) -> T) -> T {
        if !self.has_outer() {
            // Most requests have one limit, which needs no allocation.
            return call(self.shown().as_slice());
        }
        let limits = std::iter::successors(Some(self), |one| one.outer.as_deref());
        let mut all: Vec<_> = limits.filter_map(Attached::shown).collect();
        all.reverse();
        call(&all)
    }
}
