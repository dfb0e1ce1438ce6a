//! The service, which acquires a place for each request and passes it on to the response body.

use super::{ConcurrencyLayer, LeasedBody};
use crate::attached::Attached;
use crate::body::RefusalBody;
use crate::charge::{Charge, denial_response, error_response, follow, skip};
use crate::key::BoxFuture;
use crate::preflight;
use crate::settings::{Chosen, Picked, Settings};
use http::request::Parts;
use http::{Request, Response};
use ratelimit_any::{AcquireError, Lease};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use tower_service::Service;

/// A service with a limit on its requests in flight, created by [`ConcurrencyLayer`].
#[derive(Clone, Debug)]
pub struct ConcurrencyService<S> {
    pub(super) inner: S,
    pub(super) layer: ConcurrencyLayer,
}

impl<S, A, B> Service<Request<A>> for ConcurrencyService<S>
where
    S: Service<Request<A>, Response = Response<B>> + Clone + Send + 'static,
    S::Future: Send,
    A: Send + 'static,
    B: RefusalBody,
{
    type Response = Response<LeasedBody<B>>;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<Self::Response, S::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<A>) -> Self::Future {
        // Move the service that was polled ready into the future. Its clone is not ready yet.
        let clone = self.clone();
        let ConcurrencyService { mut inner, layer } = std::mem::replace(self, clone);
        Box::pin(async move {
            let is_preflight = layer.settings().counts_apart(&request);
            let (mut parts, body) = request.into_parts();
            let outer = Attached::outer(&mut parts.extensions);
            let acquired = match is_preflight {
                // Boxed, so that the futures of other requests stay small.
                true => Some(Box::pin(acquire_for_preflight(layer.settings(), &parts, outer.clone())).await),
                false => acquire(layer.settings(), &parts, outer.clone()).await,
            };
            let Some((charge, mut lease)) = acquired else {
                return Ok(error_response(layer.settings(), outer));
            };
            if charge.is_denied {
                return Ok(denial_response(&charge, &parts));
            }
            charge.attached.pass_on(&mut parts.extensions);
            // A disconnect drops this future: first the handler, then the lease.
            let mut response = inner.call(Request::from_parts(parts, body)).await?;
            charge.conclude(&mut response);
            if charge.attached.is_preflight
                && preflight::is_answered(response.status(), response.headers())
                && let Some(lease) = lease.take()
            {
                release_preflight(&charge, lease);
            }
            Ok(response.map(|body| LeasedBody::new(body, lease)))
        })
    }
}

/// Decides a request. Returns `None` after an error, such as that of a callback that chooses the limit.
async fn acquire(
    settings: &Arc<Settings>,
    parts: &Parts,
    outer: Option<Arc<Attached>>,
) -> Option<(Charge, Option<Lease>)> {
    let skips = !settings.enabled || settings.skips(parts);
    let picked = if skips { Picked::None } else { settings.pick(parts)? };
    let Some(Chosen::Concurrency(limited)) = settings.picked(&picked).filter(|_| !skips) else {
        return Some((skip(settings, picked, outer), None));
    };
    let key = settings.key_async(parts).await;
    let (decision, lease) = match &key {
        None => (None, None),
        Some(key) => match limited.0.jobs.acquire_for_request(key).await {
            Ok(lease) => (Some(*lease.decision()), Some(lease)),
            Err(AcquireError::Denied(denial)) => (Some(denial), None),
            Err(_) => return None,
        },
    };
    Some((follow(Attached::new(settings, picked, key, decision, outer), Some(parts)), lease))
}

/// Takes a place for a preflight under a key of its own, unless it is free.
async fn acquire_for_preflight(
    settings: &Arc<Settings>,
    parts: &Parts,
    outer: Option<Arc<Attached>>,
) -> (Charge, Option<Lease>) {
    if let Some((picked, own_key)) = preflight::limit_and_key(settings, parts).await
        && let Some(Chosen::Concurrency(limited)) = settings.picked(&picked)
    {
        let key = preflight::key_of(&own_key);
        match limited.0.jobs.acquire_for_request(&key).await {
            Ok(lease) => {
                return (preflight::charge(settings, picked, key, Some(*lease.decision()), outer), Some(lease));
            }
            Err(AcquireError::Denied(denial)) => {
                return (preflight::charge(settings, picked, key, Some(denial), outer), None);
            }
            Err(_) => {}
        }
    }
    (skip(settings, Picked::None, outer), None)
}

/// Releases the lease of an answered preflight, and its key's place under the store's cap.
///
/// Memory and the file store finish at once. The response cannot wait for a cluster: its body may not be `Send`.
#[cold]
fn release_preflight(charge: &Charge, lease: Lease) {
    let (Some(Chosen::Concurrency(limited)), Some(key)) = (charge.attached.limited(), &charge.attached.key) else {
        return;
    };
    let (handle, key) = (limited.0.jobs.handle().clone(), key.clone());
    let released = lease.release();
    let mut release = Box::pin(async move {
        released.await;
        if handle.caps_keys() {
            preflight::forget_if_idle(&handle, &key).await;
        }
    });
    if release.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending()
        && let Ok(runtime) = tokio::runtime::Handle::try_current()
    {
        runtime.spawn(release);
    }
}
