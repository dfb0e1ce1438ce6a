//! The service, which checks each request, calls the inner service, and adds the headers to the response.

use crate::attached::Attached;
use crate::body::RefusalBody;
use crate::charge::{Charge, decide, decide_async, denial_response, error_response, skip};
use crate::correction::PendingChange;
use crate::key::BoxFuture;
use crate::preflight;
use crate::settings::{Picked, Settings};
use http::request::Parts;
use http::{Request, Response};
use pin_project_lite::pin_project;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tower_service::Service;

/// A rate-limited service, created by [`RateLimitLayer`](crate::RateLimitLayer).
#[derive(Clone)]
pub struct RateLimit<S> {
    inner: S,
    settings: Arc<Settings>,
}

impl<S> RateLimit<S> {
    pub(crate) fn new(inner: S, settings: Arc<Settings>) -> RateLimit<S> {
        RateLimit { inner, settings }
    }
}

impl<S: fmt::Debug> fmt::Debug for RateLimit<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RateLimit").field("inner", &self.inner).finish_non_exhaustive()
    }
}

impl<S, A, B> Service<Request<A>> for RateLimit<S>
where
    S: Service<Request<A>, Response = Response<B>> + Clone + Send + 'static,
    S::Future: Send,
    A: Send + 'static,
    B: RefusalBody,
{
    type Response = Response<B>;
    type Error = S::Error;
    type Future = ResponseFuture<S::Future, B, S::Error>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<A>) -> Self::Future {
        let settings = &self.settings;
        if settings.counts_apart(&request) {
            return self.call_with_preflight(request);
        }
        if settings.has_callbacks {
            return self.call_with_callbacks(request);
        }
        // Only callbacks need the request's parts. Splitting and rejoining the request would move it twice.
        let outer = Attached::outer(request.extensions_mut());
        let charge = if settings.enabled {
            let key = settings.key_of(request.headers(), request.extensions());
            decide(settings, Picked::default(), key, None, outer)
        } else {
            skip(settings, Picked::default(), outer)
        };
        if charge.is_denied {
            return ResponseFuture::denied(denial_response(&charge, &request.into_parts().0));
        }
        charge.attached.pass_on(request.extensions_mut());
        ResponseFuture { state: State::Passing { inner: self.inner.call(request), charge } }
    }
}

impl<S: Clone + Send + 'static> RateLimit<S> {
    /// Handles a request when callbacks must run before the decision.
    #[inline(never)]
    fn call_with_callbacks<A, B>(&mut self, request: Request<A>) -> ResponseFuture<S::Future, B, S::Error>
    where
        S: Service<Request<A>, Response = Response<B>>,
        S::Future: Send,
        A: Send + 'static,
        B: RefusalBody,
    {
        let settings = &self.settings;
        let (mut parts, body) = request.into_parts();
        let outer = Attached::outer(&mut parts.extensions);
        // Do not choose a limit for a skipped request: the callback may need something that the request lacks.
        let skips = !settings.enabled || settings.skips(&parts);
        let Some(picked) = (if skips { Some(Picked::default()) } else { settings.pick(&parts) }) else {
            return ResponseFuture::denied(error_response(settings, outer));
        };
        let charge = if skips || settings.picked(&picked).is_none() {
            skip(settings, picked, outer)
        } else if settings.is_async(&picked) {
            return self.decide_async(picked, outer, parts, body);
        } else {
            decide(settings, picked, settings.key_sync(&parts), Some(&parts), outer)
        };
        if charge.is_denied {
            return ResponseFuture::denied(denial_response(&charge, &parts));
        }
        charge.attached.pass_on(&mut parts.extensions);
        let inner = self.inner.call(Request::from_parts(parts, body));
        ResponseFuture { state: State::Passing { inner, charge } }
    }

    /// Handles a request whose key or decision has to be awaited.
    fn decide_async<A, B>(
        &mut self,
        picked: Picked,
        outer: Option<Arc<Attached>>,
        parts: Parts,
        body: A,
    ) -> ResponseFuture<S::Future, B, S::Error>
    where
        S: Service<Request<A>, Response = Response<B>>,
        S::Future: Send,
        A: Send + 'static,
        B: RefusalBody,
    {
        let inner = self.take_ready();
        let settings = Arc::clone(&self.settings);
        let later = async move {
            let key = settings.key_async(&parts).await;
            let charge = decide_async(&settings, picked, key, &parts, outer).await;
            proceed(inner, charge, parts, body)
        };
        ResponseFuture { state: State::Deciding { later: Box::pin(later) } }
    }

    #[cold]
    fn call_with_preflight<A, B>(&mut self, request: Request<A>) -> ResponseFuture<S::Future, B, S::Error>
    where
        S: Service<Request<A>, Response = Response<B>>,
        S::Future: Send,
        A: Send + 'static,
        B: RefusalBody,
    {
        let inner = self.take_ready();
        let settings = Arc::clone(&self.settings);
        let (mut parts, body) = request.into_parts();
        let outer = Attached::outer(&mut parts.extensions);
        let later = async move {
            let charge = preflight::decide(&settings, &parts, outer).await;
            proceed(inner, charge, parts, body)
        };
        ResponseFuture { state: State::Deciding { later: Box::pin(later) } }
    }

    /// Takes the service that was polled ready, for a future. The clone that replaces it is not ready yet.
    fn take_ready(&mut self) -> S {
        let clone = self.inner.clone();
        std::mem::replace(&mut self.inner, clone)
    }
}

/// Denies a request whose decision was awaited, or passes it to the inner service.
#[inline]
fn proceed<S, A, B>(mut inner: S, charge: Charge, mut parts: Parts, body: A) -> State<S::Future, B, S::Error>
where
    S: Service<Request<A>, Response = Response<B>>,
    B: RefusalBody,
{
    if charge.is_denied {
        return State::Denied { response: Some(denial_response(&charge, &parts)) };
    }
    charge.attached.pass_on(&mut parts.extensions);
    State::Passing { inner: inner.call(Request::from_parts(parts, body)), charge }
}

pin_project! {
    /// The response future of [`RateLimit`]. If it is dropped early, such as on a client disconnect, nothing is
    /// refunded.
    pub struct ResponseFuture<F, B, E> {
        #[pin]
        state: State<F, B, E>,
    }
}

pin_project! {
    #[project = Projected]
    enum State<F, B, E> {
        Deciding { later: BoxFuture<'static, State<F, B, E>> },
        Passing { #[pin] inner: F, charge: Charge },
        Refunding { refund: PendingChange, response: Option<Response<B>> },
        Denied { response: Option<Response<B>> },
    }
}

impl<F, B, E> ResponseFuture<F, B, E> {
    fn denied(response: Response<B>) -> Self {
        ResponseFuture { state: State::Denied { response: Some(response) } }
    }
}

impl<F: Future<Output = Result<Response<B>, E>>, B, E> Future for ResponseFuture<F, B, E> {
    type Output = Result<Response<B>, E>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.project().state.poll(context)
    }
}

impl<F: Future<Output = Result<Response<B>, E>>, B, E> State<F, B, E> {
    #[inline]
    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<Response<B>, E>> {
        // The response is written here once and not moved again.
        let mut result;
        if let Projected::Passing { inner, charge } = self.as_mut().project() {
            result = inner.poll(context);
            if let Poll::Ready(Ok(response)) = &mut result
                && let Some(refund) = charge.conclude(response)
            {
                self.hold(refund, &mut result, context);
            }
        } else {
            result = self.poll_otherwise(context);
        }
        result
    }

    /// Takes the response out of `result` until its refund has finished.
    #[cold]
    fn hold(
        mut self: Pin<&mut Self>,
        refund: PendingChange,
        result: &mut Poll<Result<Response<B>, E>>,
        context: &mut Context<'_>,
    ) {
        if let Poll::Ready(response) = std::mem::replace(result, Poll::Pending) {
            self.set(State::Refunding { refund, response: response.ok() });
            *result = self.poll_otherwise(context);
        }
    }

    /// Awaits the decision and continues with its result, awaits a refund, or returns a denial.
    #[cold]
    fn poll_otherwise(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<Response<B>, E>> {
        match self.as_mut().project() {
            Projected::Deciding { later } => {
                let next = ready!(later.as_mut().poll(context));
                self.set(next);
                self.poll(context)
            }
            Projected::Refunding { refund, response } => {
                ready!(refund.as_mut().poll(context));
                response.take().map_or(Poll::Pending, |response| Poll::Ready(Ok(response)))
            }
            // `None` only after completion, when the future must not be polled again.
            Projected::Denied { response } => {
                response.take().map_or(Poll::Pending, |response| Poll::Ready(Ok(response)))
            }
            Projected::Passing { .. } => Poll::Pending, // `poll` handles this state.
        }
    }
}

impl<F, B, E> fmt::Debug for ResponseFuture<F, B, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ResponseFuture").finish_non_exhaustive()
    }
}
