//! The layer, with the options that apply to a concurrency limit.

use super::{ConcurrencyLimited, ConcurrencyService};
use crate::key::KeyFrom;
use crate::layer::RateLimitLayer;
use crate::settings::{BoxError, Limit, Picked, Settings};
use bytes::Bytes;
use http::Response;
use http::request::Parts;
use ratelimit_core::Decision;
use ratelimit_core::http::OnMissingKey;
use std::sync::Arc;
use tower_layer::Layer;

/// Middleware that limits how many requests of a key are in flight. It never waits for a place, and nests with
/// [`RateLimitLayer`] in either order.
///
/// A request holds its place until the handler and the response body have ended or were dropped. A spawned task or an
/// upgraded connection can outlive both, so it needs a [`Lease`](ratelimit_any::Lease) of its own.
///
/// A client's next request can reach another server before the release has reached the store. With a network store, a
/// denied check is therefore repeated once, after 50 ms. That does not cover a handler that is still working.
///
/// Each request takes one place and always releases it, so there is no cost and no refund:
///
/// ```compile_fail,E0599
/// fn weighted(layer: ratelimit_tower::ConcurrencyLayer) { layer.cost(2); }
/// ```
#[derive(Clone, Debug)]
pub struct ConcurrencyLayer(RateLimitLayer);

impl ConcurrencyLayer {
    /// Creates a layer with one limit for all keys.
    #[must_use]
    pub fn new(limited: ConcurrencyLimited, key: KeyFrom) -> ConcurrencyLayer {
        ConcurrencyLayer(RateLimitLayer::with(Limit::Concurrency(limited), key))
    }

    /// Creates a layer that calls `function` to choose a limit per request, such as a view from
    /// [`ConcurrencyLimited::with_limit`]. If it returns `Ok(None)`, the request is not limited.
    ///
    /// If it returns an error, the request gets status 500 and outer limits are rolled back. The first error is logged.
    pub fn try_choose(
        function: impl Fn(&Parts) -> Result<Option<ConcurrencyLimited>, BoxError> + Send + Sync + 'static,
        key: KeyFrom,
    ) -> ConcurrencyLayer {
        let choose = move |parts: &Parts| Ok(function(parts)?.map_or(Picked::None, Picked::Concurrency));
        ConcurrencyLayer(RateLimitLayer::with(Limit::Chosen(Arc::new(choose)), key))
    }

    /// Exempts the requests for which `function` returns true.
    #[must_use]
    pub fn skip(self, function: impl Fn(&Parts) -> bool + Send + Sync + 'static) -> ConcurrencyLayer {
        ConcurrencyLayer(self.0.skip(function))
    }

    /// Sets whether CORS preflights take the same places as other requests. By default they have places of their own.
    #[must_use]
    pub fn count_preflight(self, count_preflight: bool) -> ConcurrencyLayer {
        ConcurrencyLayer(self.0.count_preflight(count_preflight))
    }

    /// Turns the limit on or off. When off, every request passes and no callback runs.
    #[must_use]
    pub fn enabled(self, enabled: bool) -> ConcurrencyLayer {
        ConcurrencyLayer(self.0.enabled(enabled))
    }

    /// Sets dry-run mode: a request that finds no place is logged and passes without one, and no headers are sent.
    #[must_use]
    pub fn dry_run(self, dry_run: bool) -> ConcurrencyLayer {
        ConcurrencyLayer(self.0.dry_run(dry_run))
    }

    /// Builds a custom response for denied requests, as [`RateLimitLayer::on_denied`] does.
    #[must_use]
    pub fn on_denied(
        self,
        function: impl Fn(&Parts, &Decision) -> Response<Bytes> + Send + Sync + 'static,
    ) -> ConcurrencyLayer {
        ConcurrencyLayer(self.0.on_denied(function))
    }

    /// Sets whether a request without a key passes unlimited or is denied with 403. By default it passes, and a warning
    /// is logged once.
    #[must_use]
    pub fn on_missing_key(self, on_missing_key: OnMissingKey) -> ConcurrencyLayer {
        ConcurrencyLayer(self.0.on_missing_key(on_missing_key))
    }

    pub(super) fn settings(&self) -> &Arc<Settings> {
        &self.0.0
    }
}

impl<S> Layer<S> for ConcurrencyLayer {
    type Service = ConcurrencyService<S>;

    fn layer(&self, inner: S) -> ConcurrencyService<S> {
        ConcurrencyService { inner, layer: self.clone() }
    }
}
