//! The layer and its options.

use crate::dry_run::HAS_DRY_RUNS;
use crate::key::KeyFrom;
use crate::limited::Limited;
use crate::service::RateLimit;
use crate::settings::{BoxError, CostSource, Limit, Picked, Refund, Settings};
use crate::settlement::Settlement;
#[cfg(feature = "shared")]
use crate::shared::SharedLimited;
use bytes::Bytes;
use http::request::Parts;
use http::{Extensions, Response, StatusCode};
#[cfg(feature = "shared")]
use ratelimit_any::{Handle, OpenError};
#[cfg(feature = "shared")]
use ratelimit_core::http::TermsOptions;
use ratelimit_core::http::{OnMissingKey, Statuses};
use ratelimit_core::{Decision, Error, Field};
use std::fmt;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tower_layer::Layer;

/// Rate limiting middleware. Create it once at startup and attach it to an application, a group of routes or one route.
/// Clones share counters, so a request that passes through the same limit twice takes two permits.
///
/// Nested limits all apply, outermost first. If one denies the request, the inner ones are not checked and the outer
/// ones are [rolled back](Self::roll_back).
///
/// If a function for the key, the cost, the limit or `skip` panics, the server closes the connection, unless an outer
/// layer catches the panic. A CORS preflight passes instead.
///
/// Start with [`from_handle`](Self::from_handle), as [the crate's example](crate) does. [`shared`](Self::shared) also
/// takes header options, and [`try_choose_shared`](Self::try_choose_shared) selects a limit per request.
#[derive(Clone)]
pub struct RateLimitLayer(pub(crate) Arc<Settings>);

// Rustdoc lists methods in source order, so the recommended constructor comes first.
#[cfg(feature = "shared")]
impl RateLimitLayer {
    /// Creates a layer for a limit in any store, opened with [`Options`](crate::Options). Clients see the handle's
    /// [name](Handle::name). Keep a clone of the handle to read its stats or to reset a key.
    ///
    /// # Errors
    /// If the name is not valid in a header.
    pub fn from_handle(handle: Handle, key: KeyFrom) -> Result<RateLimitLayer, Error> {
        Ok(RateLimitLayer::shared(SharedLimited::from_handle(handle, &TermsOptions::default())?, key))
    }

    /// Creates a layer backed by a store that several processes share. Each request awaits the store's decision.
    #[must_use]
    pub fn shared(limited: SharedLimited, key: KeyFrom) -> RateLimitLayer {
        RateLimitLayer::with(Limit::Shared(limited), key)
    }

    /// Creates a layer that calls `function` to choose a store-backed limit per request, such as one per plan. If it
    /// returns `None`, the request is not limited.
    pub fn choose_shared(
        function: impl Fn(&Parts) -> Option<SharedLimited> + Send + Sync + 'static,
        key: KeyFrom,
    ) -> RateLimitLayer {
        RateLimitLayer::try_choose_shared(move |parts| Ok(function(parts)), key)
    }

    /// Creates a layer that calls a fallible `function` to choose a store-backed limit per request, such as a view from
    /// [`SharedLimited::with_limits`]. If it returns `Ok(None)`, the request is not limited.
    ///
    /// If it returns an error, the request gets status 500 and outer limits are rolled back. The first error is logged.
    pub fn try_choose_shared(
        function: impl Fn(&Parts) -> Result<Option<SharedLimited>, BoxError> + Send + Sync + 'static,
        key: KeyFrom,
    ) -> RateLimitLayer {
        let choose = move |parts: &Parts| Ok(function(parts)?.map_or(Picked::None, Picked::Shared));
        RateLimitLayer::with(Limit::Chosen(Arc::new(choose)), key)
    }

    /// Creates a layer backed by the store at a URL, such as `memory://`, `file:///run/app/limits` or
    /// `redis://cache:6379`. Layers with the same policy string, name and URL share counters. Clients see the name.
    ///
    /// While the store is down, each process enforces the limit by itself. For other options, use
    /// [`from_handle`](Self::from_handle).
    ///
    /// # Errors
    /// If the policy string, the name or the URL is invalid, or the store's Cargo feature is disabled.
    pub fn open(limit: &str, name: &str, address: &str, key: KeyFrom) -> Result<RateLimitLayer, OpenError> {
        Ok(RateLimitLayer::from_handle(Handle::open(limit, name, address)?, key)?)
    }
}

impl RateLimitLayer {
    /// Creates a layer backed by an in-memory limiter.
    #[must_use]
    pub fn new(limited: Limited, key: KeyFrom) -> RateLimitLayer {
        RateLimitLayer::with(Limit::One(limited), key)
    }

    /// Creates a layer that calls `function` to choose an in-memory limit per request, such as one per plan. If it
    /// returns `None`, the request is not limited.
    ///
    /// Create the limiters once at startup. To derive views from them, which can fail, use
    /// [`try_choose`](RateLimitLayer::try_choose).
    pub fn choose(
        function: impl Fn(&Parts) -> Option<Limited> + Send + Sync + 'static,
        key: KeyFrom,
    ) -> RateLimitLayer {
        RateLimitLayer::try_choose(move |parts| Ok(function(parts)), key)
    }

    /// Creates a layer that calls a fallible `function` to choose an in-memory limit per request, such as a view from
    /// [`Limited::with_limits`]. If it returns `Ok(None)`, the request is not limited.
    ///
    /// If it returns an error, the request gets status 500 and outer limits are rolled back. The first error is logged.
    pub fn try_choose(
        function: impl Fn(&Parts) -> Result<Option<Limited>, BoxError> + Send + Sync + 'static,
        key: KeyFrom,
    ) -> RateLimitLayer {
        let choose = move |parts: &Parts| Ok(function(parts)?.map_or(Picked::None, Picked::Memory));
        RateLimitLayer::with(Limit::Chosen(Arc::new(choose)), key)
    }

    pub(crate) fn with(limit: Limit, key: KeyFrom) -> RateLimitLayer {
        RateLimitLayer(Arc::new(Settings::new(limit, key)))
    }

    fn set(mut self, change: impl FnOnce(&mut Settings)) -> RateLimitLayer {
        change(Arc::make_mut(&mut self.0));
        self
    }

    /// Changes a setting that adds a callback before each decision.
    fn set_callback(self, change: impl FnOnce(&mut Settings)) -> RateLimitLayer {
        self.set(|settings| {
            change(settings);
            settings.has_callbacks = true;
        })
    }

    /// Sets how many permits a request costs. The default is 1.
    ///
    /// An increment function takes one permit for each request, whatever its cost. The layer then logs a warning.
    ///
    /// # Errors
    /// If the cost is not in `1 ..= 2^32-1`.
    pub fn cost(self, permits: u64) -> Result<RateLimitLayer, Error> {
        let valid = u32::try_from(permits).ok().and_then(NonZeroU32::new);
        let permits = valid.ok_or_else(|| Error::out_of_range(Field::Cost, permits))?;
        Ok(self.set(|settings| settings.cost = CostSource::Fixed(permits)))
    }

    /// Computes each request's cost in permits with a function.
    #[must_use]
    pub fn cost_of(self, function: impl Fn(&Parts) -> NonZeroU32 + Send + Sync + 'static) -> RateLimitLayer {
        self.cost_or_free(move |parts| function(parts).get())
    }

    /// Computes each request's cost in permits with a function. A request that costs 0 is not limited, until a
    /// handler has [settled](Settlement::settle) such a request at a higher cost.
    #[must_use]
    pub fn cost_or_free(self, function: impl Fn(&Parts) -> u32 + Send + Sync + 'static) -> RateLimitLayer {
        self.set_callback(|settings| settings.cost = CostSource::Function(Arc::new(function)))
    }

    /// Exempts the requests for which `function` returns true.
    #[must_use]
    pub fn skip(self, function: impl Fn(&Parts) -> bool + Send + Sync + 'static) -> RateLimitLayer {
        self.set_callback(|settings| settings.skip = Some(Arc::new(function)))
    }

    /// Sets whether CORS preflights count like other requests. By default they have a counter of their own, and are
    /// free if they have no key or one of your functions fails: see "Preflights" in the manual
    /// (`docs/reference/http.md`).
    #[must_use]
    pub fn count_preflight(self, count_preflight: bool) -> RateLimitLayer {
        self.set(|settings| settings.count_preflight = count_preflight)
    }

    /// Sets whether a request's permits are returned when an inner limit denies it. The default is true.
    ///
    /// Pass false if this limit protects work that runs before the inner limit, such as checking a credential. The
    /// denied request then counts here, and so do its retries. [`refund_if`](Self::refund_if) does not see it.
    #[must_use]
    pub fn roll_back(self, roll_back: bool) -> RateLimitLayer {
        self.set(|settings| settings.roll_back = roll_back)
    }

    /// Turns the limit on or off. When off, every request passes and no callback runs, which is useful in tests.
    #[must_use]
    pub fn enabled(self, enabled: bool) -> RateLimitLayer {
        self.set(|settings| settings.enabled = enabled)
    }

    /// Sets dry-run mode: requests are checked and counted, but denials are only logged, at most one a second, and
    /// no headers are sent. The log level is info.
    ///
    /// A dry run does not catch a panic in one of your functions, so that still fails the request.
    #[must_use]
    pub fn dry_run(self, dry_run: bool) -> RateLimitLayer {
        HAS_DRY_RUNS.fetch_or(dry_run, Ordering::Relaxed);
        // The log line needs the request's parts, as a callback does.
        self.set(|settings| (settings.dry_run, settings.has_callbacks) = (dry_run, settings.has_callbacks || dry_run))
    }

    /// Builds a custom response for denied requests. The rate limit headers and `Cache-Control: no-store` are added
    /// to it, but its own `Retry-After` and `Cache-Control` are kept. The function is not called for the 403 of a
    /// request without a key.
    ///
    /// Do not call the limited service from it: the outer limits have been rolled back, so they would not count that
    /// work.
    ///
    /// A response with status 200 and no headers gets the denial's status. One with a header keeps its 200, because
    /// gRPC reports an error in that way.
    #[must_use]
    pub fn on_denied(
        self,
        function: impl Fn(&Parts, &Decision) -> Response<Bytes> + Send + Sync + 'static,
    ) -> RateLimitLayer {
        self.set(|settings| settings.on_denied = Some(Arc::new(function)))
    }

    /// Sets whether a request without a key passes unlimited or is denied with 403. By default it passes, and a warning
    /// is logged once.
    #[must_use]
    pub fn on_missing_key(self, on_missing_key: OnMissingKey) -> RateLimitLayer {
        self.set(|settings| settings.on_missing_key = Some(on_missing_key))
    }

    /// Refunds a request if `function` returns true for its response status. For a login, call the limiter around the
    /// password check instead: see "Protect a login" in the manual (`docs/languages/rust.md`).
    ///
    /// gRPC reports an error with HTTP status 200. If the response has a `grpc-status` header, `function` must also
    /// return true for its HTTP equivalent, such as 401 for `UNAUTHENTICATED`. Trailers are not seen, so an error that
    /// ends a stream looks like a success.
    ///
    /// The headers show the decision before the refund. If `function` panics, a warning is logged and nothing is
    /// refunded. There is no refund either if the inner service returns an error, or if the client disconnects before
    /// the response. An increment function cannot refund, which logs a warning.
    ///
    /// The refund starts before the response is sent. If the limiter has a lockout, the response also waits for the
    /// refund to finish, at most for the store's deadline. Otherwise the client's next request could arrive first, be
    /// denied, and start the lockout.
    #[must_use]
    pub fn refund_if(self, function: impl Fn(StatusCode) -> bool + Send + Sync + 'static) -> RateLimitLayer {
        self.set(|settings| settings.refund = Some(Refund::Function(Arc::new(function))))
    }

    /// Refunds a request if its response status is in `statuses`. The rules of [`refund_if`](Self::refund_if) apply: for
    /// gRPC, the HTTP equivalent of a `grpc-status` header must be in `statuses` too, and trailers are not seen.
    #[must_use]
    pub fn refund_statuses(self, statuses: Statuses) -> RateLimitLayer {
        self.set(|settings| settings.refund = Some(Refund::Statuses(statuses)))
    }

    /// Returns the object that settles, refunds or resets what this layer has charged the request with these
    /// extensions. Call it inside the layer, on any clone of it, also one with other options.
    ///
    /// ```
    /// use axum::{Router, extract::State, http::Extensions, routing::post};
    /// use ratelimit_tower::{KeyFrom, Limited, Limiter, RateLimitLayer};
    ///
    /// async fn query(State(rows): State<RateLimitLayer>, extensions: Extensions) {
    ///     rows.settlement(&extensions).settle(3_000).await;
    /// }
    ///
    /// let limited = Limited::new("10000/hour".parse::<Limiter>()?, &Default::default())?;
    /// let rows = RateLimitLayer::new(limited, KeyFrom::ip(&Default::default())?).cost(1_000)?;
    /// let app: Router = Router::new().route("/query", post(query)).layer(rows.clone()).with_state(rows);
    /// # Ok::<(), ratelimit_tower::Error>(())
    /// ```
    #[must_use]
    pub fn settlement(&self, request: &Extensions) -> Settlement {
        Settlement::new(&self.0, request)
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
