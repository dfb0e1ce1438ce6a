//! The layer and its options.

use crate::key::KeyFrom;
use crate::limited::Limited;
use crate::service::RateLimit;
use crate::settings::{Limit, Picked, Price, Refund, Settings};
use crate::shared::SharedLimited;
use bytes::Bytes;
use http::request::Parts;
use http::{Response, StatusCode};
use ratelimit_core::http::{OnMissingKey, Statuses};
use ratelimit_core::{Decision, Error, Field};
use std::fmt;
use std::num::NonZeroU32;
use std::sync::Arc;
use tower_layer::Layer;

/// Limits the requests to a service. Make it once, at start, and attach it to a whole application, a group of routes or
/// one route. Clones share one limit. If a request passes the same limit twice, it takes two permits.
///
/// Nested limits all apply, outermost first. If one refuses, the inner ones are not asked, and the permits of the outer
/// ones are refunded.
///
/// ```
/// use ratelimit_core::Limiter;
/// use ratelimit_core::http::{ClientOptions, TermsOptions};
/// use ratelimit_tower::{KeyFrom, Limited, RateLimitLayer};
///
/// let limiter: Limiter = "100/minute".parse()?;
/// let limited = Limited::new(limiter, &TermsOptions::default())?;
/// let layer = RateLimitLayer::new(limited, KeyFrom::ip(&ClientOptions::default())?);
/// # Ok::<(), ratelimit_core::Error>(())
/// ```
#[derive(Clone)]
pub struct RateLimitLayer(Arc<Settings>);

impl RateLimitLayer {
    /// Limits each key with one limiter.
    #[must_use]
    pub fn new(limited: Limited, key: KeyFrom) -> RateLimitLayer {
        RateLimitLayer::with(Limit::One(limited), key)
    }

    /// Limits each key with a limiter that several processes share. Requests wait for its answer.
    #[must_use]
    pub fn shared(limited: SharedLimited, key: KeyFrom) -> RateLimitLayer {
        RateLimitLayer::with(Limit::Shared(limited), key)
    }

    /// Limits each key with the limiter that a function chooses for the request, such as one for each plan. None is no
    /// limit. Make the limiters once, at start. The function can make views of them: see [`Limited::with_limits`].
    pub fn choose(
        function: impl Fn(&Parts) -> Option<Limited> + Send + Sync + 'static,
        key: KeyFrom,
    ) -> RateLimitLayer {
        let choose = move |parts: &Parts| function(parts).map_or(Picked::None, Picked::Memory);
        RateLimitLayer::with(Limit::Chosen(Arc::new(choose)), key)
    }

    /// Like [`choose`](RateLimitLayer::choose), among limiters that several processes share.
    pub fn choose_shared(
        function: impl Fn(&Parts) -> Option<SharedLimited> + Send + Sync + 'static,
        key: KeyFrom,
    ) -> RateLimitLayer {
        let choose = move |parts: &Parts| function(parts).map_or(Picked::None, Picked::Shared);
        RateLimitLayer::with(Limit::Chosen(Arc::new(choose)), key)
    }

    fn with(limit: Limit, key: KeyFrom) -> RateLimitLayer {
        RateLimitLayer(Arc::new(Settings::new(limit, key)))
    }

    fn set(mut self, change: impl FnOnce(&mut Settings)) -> RateLimitLayer {
        change(Arc::make_mut(&mut self.0));
        self
    }

    /// Changes a setting that needs a function call before each decision.
    fn asking(self, change: impl FnOnce(&mut Settings)) -> RateLimitLayer {
        self.set(|settings| {
            change(settings);
            settings.asks_functions = true;
        })
    }

    /// Sets how many permits a request costs. The default is 1.
    ///
    /// # Errors
    /// If the cost is not in `1 ..= 2^32-1`.
    pub fn cost(self, permits: u64) -> Result<RateLimitLayer, Error> {
        let valid = u32::try_from(permits).ok().and_then(NonZeroU32::new);
        let permits = valid.ok_or_else(|| Error::out_of_range(Field::Cost, permits))?;
        Ok(self.set(|settings| settings.cost = Price::Fixed(permits)))
    }

    /// Computes with a function how many permits a request costs.
    #[must_use]
    pub fn cost_of(self, function: impl Fn(&Parts) -> NonZeroU32 + Send + Sync + 'static) -> RateLimitLayer {
        self.cost_or_free(move |parts| function(parts).get())
    }

    /// Like [`cost_of`](RateLimitLayer::cost_of), but the function may return 0: such a request is not limited.
    #[must_use]
    pub fn cost_or_free(self, function: impl Fn(&Parts) -> u32 + Send + Sync + 'static) -> RateLimitLayer {
        self.asking(|settings| settings.cost = Price::Function(Arc::new(function)))
    }

    /// Does not limit the requests for which a function returns true.
    #[must_use]
    pub fn skip(self, function: impl Fn(&Parts) -> bool + Send + Sync + 'static) -> RateLimitLayer {
        self.asking(|settings| settings.skip = Some(Arc::new(function)))
    }

    /// Limits CORS preflight requests too. By default they always pass and cost nothing: a browser sends them by
    /// itself, and if one is refused, the script on the page cannot find out why.
    #[must_use]
    pub fn count_preflight(self, count_preflight: bool) -> RateLimitLayer {
        self.set(|settings| settings.count_preflight = count_preflight)
    }

    /// With false every request passes and no function is called, for example in tests.
    #[must_use]
    pub fn enabled(self, enabled: bool) -> RateLimitLayer {
        self.set(|settings| settings.enabled = enabled)
    }

    /// Decides and counts, but refuses no request and sends no fields. Requests that would be refused are logged.
    #[must_use]
    pub fn dry_run(self, dry_run: bool) -> RateLimitLayer {
        self.set(|settings| settings.dry_run = dry_run)
    }

    /// Answers refused requests with your own response. The limits' fields are added to it. A response that is only a
    /// body (status 200 and no header) gets the refusal's status.
    #[must_use]
    pub fn on_denied(
        self,
        function: impl Fn(&Parts, &Decision) -> Response<Bytes> + Send + Sync + 'static,
    ) -> RateLimitLayer {
        self.set(|settings| settings.on_denied = Some(Arc::new(function)))
    }

    /// Sets what happens to a request without a key: it is not limited, or it is refused with 403. By default it is not
    /// limited, with one warning.
    #[must_use]
    pub fn on_missing_key(self, on_missing_key: OnMissingKey) -> RateLimitLayer {
        self.set(|settings| settings.on_missing_key = Some(on_missing_key))
    }

    /// Refunds a request if a function returns true for the status of the handler's response. To count only failed
    /// logins, refund the status that only a successful one has. The fields show the decision before the refund. If
    /// the function panics, there is a warning, and no refund.
    #[must_use]
    pub fn refund_if(self, function: impl Fn(StatusCode) -> bool + Send + Sync + 'static) -> RateLimitLayer {
        self.set(|settings| settings.refund = Refund::Function(Arc::new(function)))
    }

    /// Like [`refund_if`](RateLimitLayer::refund_if), with statuses from a configuration.
    #[must_use]
    pub fn refund_statuses(self, statuses: Statuses) -> RateLimitLayer {
        self.set(|settings| settings.refund = Refund::Statuses(statuses))
    }
}

impl<S> Layer<S> for RateLimitLayer {
    type Service = RateLimit<S>;

    fn layer(&self, inner: S) -> RateLimit<S> {
        self.0.warn_of_ignored_options(&Picked::None);
        RateLimit::new(inner, Arc::clone(&self.0))
    }
}

impl fmt::Debug for RateLimitLayer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Settings { key, dry_run, on_missing_key, .. } = &*self.0;
        let mut debug = f.debug_struct("RateLimitLayer");
        debug
            .field("key", key)
            .field("dry_run", dry_run)
            .field("on_missing_key", on_missing_key)
            .finish_non_exhaustive()
    }
}
