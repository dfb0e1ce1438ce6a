//! What the options of a layer mean for a request.

#[cfg(feature = "shared")]
use crate::concurrency::ConcurrencyLimited;
use crate::dry_run::DryRun;
use crate::flag::Flag;
use crate::grpc;
use crate::key::{KeyFrom, RequestKey};
use crate::limited::Limited;
use crate::preflight::is_preflight;
#[cfg(feature = "shared")]
use crate::shared::SharedLimited;
use crate::warning::Warned;
use bytes::Bytes;
use http::request::Parts;
use http::{Extensions, HeaderMap, Request, Response, StatusCode};
use ratelimit_core::Decision;
use ratelimit_core::driver::Member;
use ratelimit_core::http::{OnMissingKey, Outcome, Statuses, Terms, missing_header_warning};
use std::num::NonZeroU32;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

const MISSING_KEY: &str = "missing_key: a request for which the key function returns None is not limited; set \
    on_missing_key to Deny if such requests must not pass, or to Allow if they may";
const REFUND_PANICKED: &str =
    "refund_failed: the request was not refunded, because refund_if panicked; let it return true or false";

pub(crate) type BoxError = Box<dyn std::error::Error + Send + Sync>;
type Choose = dyn Fn(&Parts) -> Result<Picked, BoxError> + Send + Sync;
type Cost = dyn Fn(&Parts) -> u32 + Send + Sync;
type Skip = dyn Fn(&Parts) -> bool + Send + Sync;
type OnDenied = dyn Fn(&Parts, &Decision) -> Response<Bytes> + Send + Sync;
type RefundIf = dyn Fn(StatusCode) -> bool + Send + Sync;

#[derive(Clone)]
pub(crate) struct Settings {
    /// Shared with the layers that are derived from this one by setting an option.
    identity: Arc<()>,
    limit: Limit,
    pub(crate) key: KeyFrom,
    pub(crate) cost: CostSource,
    /// Raised when a handler settles a free request at a cost above 0. A free request then needs a permit left.
    pub(crate) estimates_zero: Flag,
    pub(crate) skip: Option<Arc<Skip>>,
    pub(crate) dry_run: bool,
    pub(crate) dry_run_reports: DryRun,
    pub(crate) on_denied: Option<Arc<OnDenied>>,
    /// None: the request passes with a warning.
    pub(crate) on_missing_key: Option<OnMissingKey>,
    pub(crate) refund: Option<Refund>,
    pub(crate) roll_back: bool,
    pub(crate) count_preflight: bool,
    pub(crate) enabled: bool,
    pub(crate) warned_of_names: Warned,
    warned_of_key: Warned,
    warned_of_option: Warned,
    warned_of_refund: Warned,
    warned_of_view: Warned,
    /// Whether any callback must run before a request is checked.
    pub(crate) has_callbacks: bool,
}

#[derive(Clone)]
pub(crate) enum Limit {
    One(Limited),
    #[cfg(feature = "shared")]
    Shared(SharedLimited),
    #[cfg(feature = "shared")]
    Concurrency(ConcurrencyLimited),
    Chosen(Arc<Choose>),
}

/// The limit that a callback chose for a request. The layer's own limit is `None` here, because cloning it would make
/// all threads contend on one reference count.
#[derive(Clone, Default)]
pub(crate) enum Picked {
    #[default]
    None,
    Memory(Limited),
    #[cfg(feature = "shared")]
    Shared(SharedLimited),
    #[cfg(feature = "shared")]
    Concurrency(ConcurrencyLimited),
}

/// The limit of a request.
#[derive(Clone, Copy)]
pub(crate) enum Chosen<'a> {
    Memory(&'a Limited),
    #[cfg(feature = "shared")]
    Shared(&'a SharedLimited),
    #[cfg(feature = "shared")]
    Concurrency(&'a ConcurrencyLimited),
}

impl<'a> Chosen<'a> {
    pub(crate) fn terms(self) -> &'a Terms {
        match self {
            Chosen::Memory(limited) => limited.terms(),
            #[cfg(feature = "shared")]
            Chosen::Shared(limited) => limited.terms(),
            #[cfg(feature = "shared")]
            Chosen::Concurrency(limited) => &limited.0.terms,
        }
    }

    /// Returns the name of the deciding policy for a log, or else that of the first.
    pub(crate) fn name(self, decision: Option<&Decision>) -> &'a str {
        let names = match self {
            Chosen::Memory(limited) => limited.names(),
            #[cfg(feature = "shared")]
            Chosen::Shared(limited) => limited.names(),
            #[cfg(feature = "shared")]
            Chosen::Concurrency(limited) => &limited.0.options.names,
        };
        names.get(decision.map_or(0, |decision| decision.policy.into())).map_or("default", String::as_str)
    }

    /// Returns whether the limit's store is increment-only: each request costs one permit and cannot be refunded.
    pub(crate) fn only_counts(self) -> bool {
        match self {
            #[cfg(feature = "shared")]
            Chosen::Shared(limited) => limited.only_counts(),
            _ => false,
        }
    }

    /// Returns whether a check has to be awaited.
    fn is_async(self) -> bool {
        match self {
            #[cfg(feature = "shared")]
            Chosen::Shared(limited) => !limited.is_in_memory(),
            _ => false,
        }
    }

    /// Returns the decision that a check would make, or `None` if the store cannot tell.
    pub(crate) async fn peek(self, key: &RequestKey) -> Option<Decision> {
        match self {
            Chosen::Memory(limited) => Some(limited.limiter().peek(key)),
            #[cfg(feature = "shared")]
            Chosen::Shared(limited) => limited.peek(key).await,
            #[cfg(feature = "shared")]
            Chosen::Concurrency(_) => None,
        }
    }

    /// Returns whether both are known to share their counters.
    pub(crate) fn shares_counters(self, other: Chosen<'_>) -> bool {
        self.member().shares_counts_with(&other.member())
    }

    pub(crate) fn member(self) -> Member {
        match self {
            Chosen::Memory(limited) => limited.member(),
            #[cfg(feature = "shared")]
            Chosen::Shared(limited) => limited.member(),
            #[cfg(feature = "shared")]
            Chosen::Concurrency(limited) => limited.0.jobs.handle().member(),
        }
    }
}

#[derive(Clone)]
pub(crate) enum CostSource {
    Fixed(NonZeroU32),
    Function(Arc<Cost>),
}

#[derive(Clone)]
pub(crate) enum Refund {
    Statuses(Statuses),
    Function(Arc<RefundIf>),
}

impl Settings {
    pub(crate) fn new(limit: Limit, key: KeyFrom) -> Settings {
        let has_callbacks = key.has_callbacks()
            || match &limit {
                Limit::One(_) => false,
                #[cfg(feature = "shared")]
                Limit::Shared(limited) => !limited.is_in_memory(),
                #[cfg(feature = "shared")]
                Limit::Concurrency(_) => true,
                Limit::Chosen(_) => true,
            };
        Settings {
            identity: Arc::default(),
            limit,
            key,
            cost: CostSource::Fixed(NonZeroU32::MIN),
            estimates_zero: Flag::default(),
            skip: None,
            dry_run: false,
            dry_run_reports: DryRun::default(),
            on_denied: None,
            on_missing_key: None,
            refund: None,
            roll_back: true,
            count_preflight: false,
            enabled: true,
            warned_of_names: Warned::default(),
            warned_of_key: Warned::default(),
            warned_of_option: Warned::default(),
            warned_of_refund: Warned::default(),
            warned_of_view: Warned::default(),
            has_callbacks,
        }
    }

    /// Returns whether both come from one call of a constructor, and so have the same key and limit.
    pub(crate) fn is_same(&self, other: &Settings) -> bool {
        Arc::ptr_eq(&self.identity, &other.identity)
    }

    /// Returns whether a request is a preflight that counts under a key of its own.
    pub(crate) fn counts_apart<A: 'static>(&self, request: &Request<A>) -> bool {
        is_preflight(request) && !self.count_preflight && self.enabled
    }

    /// Returns whether the `skip` callback exempts a request.
    pub(crate) fn skips(&self, parts: &Parts) -> bool {
        self.skip.as_ref().is_some_and(|skip| skip(parts))
    }

    /// Returns the key of a request if no function computes it.
    pub(crate) fn key_of(&self, headers: &HeaderMap, extensions: &Extensions) -> Option<RequestKey> {
        let key = self.key.extract(headers, extensions);
        if key.is_none() {
            self.warn_of_missing_key(headers);
        }
        key
    }

    /// Returns the key of a request if no function has to be awaited.
    pub(crate) fn key_sync(&self, parts: &Parts) -> Option<RequestKey> {
        let key = self.key.extract_sync(parts);
        if key.is_none() {
            self.warn_of_missing_key(&parts.headers);
        }
        key
    }

    /// Returns the key of a request.
    pub(crate) async fn key_async(&self, parts: &Parts) -> Option<RequestKey> {
        if !self.key.is_async() {
            return self.key_sync(parts);
        }
        let key = self.key.extract_async(parts).await;
        if key.is_none() {
            self.warn_of_missing_key(&parts.headers);
        }
        key
    }

    /// Warns of a request without a key, unless the settings say what happens to it.
    #[cold]
    fn warn_of_missing_key(&self, headers: &HeaderMap) {
        if self.on_missing_key.is_none() && self.warned_of_key.is_due() {
            let of_header = self.key.missing_header(headers).map(|name| missing_header_warning(name.as_str()));
            self.warned_of_key.warn(of_header.as_deref().unwrap_or(MISSING_KEY));
        }
    }

    /// Warns about options that the limit's store does not support.
    pub(crate) fn warn_of_ignored_options(&self, picked: &Picked) {
        let only_counts = self.picked(picked).is_some_and(Chosen::only_counts);
        if !(only_counts && self.enabled && self.warned_of_option.is_due()) {
            return;
        }
        let has_cost = !matches!(self.cost, CostSource::Fixed(NonZeroU32::MIN));
        let has_refund = match &self.refund {
            Some(Refund::Statuses(statuses)) => *statuses != Statuses::default(),
            Some(Refund::Function(_)) => true,
            None => false,
        };
        let ignored = match (has_cost, has_refund) {
            (true, true) => "cost and refund_if",
            (true, false) => "cost",
            (false, true) => "refund_if",
            (false, false) => return,
        };
        let file_store = if cfg!(all(target_os = "linux", target_endian = "little")) { "the file store, " } else { "" };
        self.warned_of_option.warn(&format!(
            "ignored_option: the store of this limit is an increment function, so each request takes one permit and \
             keeps it; leave out {ignored}, or use {file_store}Redis or a cluster"
        ));
    }

    /// Picks the limit of a request. If the callback fails, it warns, and returns `None` unless this is a dry run.
    pub(crate) fn pick(&self, parts: &Parts) -> Option<Picked> {
        let Limit::Chosen(choose) = &self.limit else { return Some(Picked::None) };
        let effect = match self.dry_run {
            true => "dry_run_failed: a dry run has not checked a request",
            false => "view_failed: a request gets status 500",
        };
        let warn = |error| self.warned_of_view.warn(&format!("{effect}: {error}"));
        choose(parts).map_err(warn).ok().or_else(|| self.dry_run.then_some(Picked::None))
    }

    /// Picks the limit of a preflight. An error is not logged: the callback may need a user, which a preflight lacks.
    pub(crate) fn pick_quietly(&self, parts: &Parts) -> Option<Picked> {
        match &self.limit {
            Limit::Chosen(choose) => choose(parts).ok(),
            _ => Some(Picked::None),
        }
    }

    /// Returns whether a callback chooses the limit of each request.
    pub(crate) fn has_plans(&self) -> bool {
        matches!(self.limit, Limit::Chosen(_))
    }

    /// Returns what was picked; none if the request has no limit.
    pub(crate) fn picked<'a>(&'a self, picked: &'a Picked) -> Option<Chosen<'a>> {
        match (picked, &self.limit) {
            (Picked::Memory(limited), _) | (Picked::None, Limit::One(limited)) => Some(Chosen::Memory(limited)),
            #[cfg(feature = "shared")]
            (Picked::Shared(limited), _) | (Picked::None, Limit::Shared(limited)) => Some(Chosen::Shared(limited)),
            #[cfg(feature = "shared")]
            (Picked::Concurrency(limited), _) | (Picked::None, Limit::Concurrency(limited)) => {
                Some(Chosen::Concurrency(limited))
            }
            (Picked::None, Limit::Chosen(_)) => None,
        }
    }

    /// Returns whether the key or the decision has to be awaited.
    pub(crate) fn is_async(&self, picked: &Picked) -> bool {
        self.key.is_async() || self.picked(picked).is_some_and(Chosen::is_async)
    }

    /// Returns the cost of a request; none if it is free. The parts are needed only if a function computes it.
    pub(crate) fn cost(&self, parts: Option<&Parts>) -> Option<NonZeroU32> {
        match (&self.cost, parts) {
            (CostSource::Fixed(permits), _) => Some(*permits),
            (CostSource::Function(function), Some(parts)) => NonZeroU32::new(function(parts)),
            (CostSource::Function(_), None) => Some(NonZeroU32::MIN),
        }
    }

    /// Returns whether a request is refunded after this response of the handler.
    pub(crate) fn refunds(&self, status: StatusCode, headers: &HeaderMap) -> bool {
        if !self.refunds_status(status) {
            return false;
        }
        match grpc::equivalent_status(headers) {
            Some(equivalent) if equivalent != status => self.refunds_status(equivalent),
            _ => true,
        }
    }

    fn refunds_status(&self, status: StatusCode) -> bool {
        match &self.refund {
            Some(Refund::Function(function)) => catch_unwind(AssertUnwindSafe(|| function(status)))
                .inspect_err(|_| self.warned_of_refund.warn(REFUND_PANICKED))
                .unwrap_or(false),
            Some(Refund::Statuses(statuses)) => statuses.refunds(Outcome::Status(status.as_u16())),
            None => false,
        }
    }
}
