//! CORS preflights. Anyone can forge one, so each counts under a key of its own, and is refunded if code inside the
//! limit answers it as CORS.

use crate::attached::Attached;
use crate::charge::{Charge, deny_free, follow, skip};
use crate::key::RequestKey;
use crate::settings::{Chosen, Picked, Settings};
use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_REQUEST_METHOD, AUTHORIZATION,
    CONTENT_LENGTH, CONTENT_TYPE, COOKIE, ORIGIN, TRANSFER_ENCODING,
};
use http::request::Parts;
use http::{HeaderMap, HeaderName, Method, Request, StatusCode, Version};
use ratelimit_core::http::Refusal;
use ratelimit_core::{AsKey, Decision, Key, Kind, Usage};
use std::any::Any;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

/// Returns whether a request is a CORS preflight as browsers send it: without a body or credentials.
#[inline]
pub(crate) fn is_preflight<A: 'static>(request: &Request<A>) -> bool {
    if request.method() != Method::OPTIONS || !has_preflight_headers(request.headers()) {
        return false;
    }
    // HTTP/2 can send a body that no header announces.
    request.version() != Version::HTTP_2 || !is_known_to_have_data(request.body())
}

fn has_preflight_headers(headers: &HeaderMap) -> bool {
    let has = |name: HeaderName| headers.get_all(name).iter().any(|value| !value.is_empty());
    has(ORIGIN)
        && has(ACCESS_CONTROL_REQUEST_METHOD)
        && ![COOKIE, AUTHORIZATION, TRANSFER_ENCODING, CONTENT_TYPE].into_iter().any(has)
        && headers.get_all(CONTENT_LENGTH).iter().all(|length| length.as_bytes().iter().all(|&digit| digit == b'0'))
}

/// The services accept any type as a request body, without a `Body` bound, so only the servers' own can be queried.
fn is_known_to_have_data(body: &dyn Any) -> bool {
    #[cfg(feature = "axum")]
    if has_data::<axum::body::Body>(body) {
        return true;
    }
    #[cfg(feature = "tonic")]
    if has_data::<tonic::body::Body>(body) {
        return true;
    }
    has_data::<hyper::body::Incoming>(body)
}

fn has_data<B: http_body::Body + 'static>(body: &dyn Any) -> bool {
    body.downcast_ref::<B>().is_some_and(|body| !body.is_end_stream() && body.size_hint().upper() != Some(0))
}

/// Checks a preflight against a rate limit.
pub(crate) async fn decide(settings: &Arc<Settings>, parts: &Parts, outer: Option<Arc<Attached>>) -> Charge {
    match check_rate(settings, parts).await {
        Some((picked, key, decision)) => charge(settings, picked, key, decision, outer),
        None => skip(settings, Picked::None, outer),
    }
}

/// Returns the limit, the key and the decision of a preflight, or `None` if it is free and leaves no trace. One that
/// costs 0 has no decision, but its handler can still settle it.
async fn check_rate(settings: &Settings, parts: &Parts) -> Option<(Picked, RequestKey, Option<Decision>)> {
    let (picked, own_key) = limit_and_key(settings, parts).await?;
    let limit = settings.picked(&picked)?;
    // An increment function cannot refund.
    if limit.only_counts() {
        return None;
    }
    if let Some(ban) = ban(limit, &own_key).await {
        return Some((picked, own_key, Some(ban)));
    }
    let cost = catch_unwind(AssertUnwindSafe(|| settings.cost(Some(parts)))).ok()?;
    let key = key_of(&own_key);
    let decision = match cost {
        Some(cost) => Some(check_without_lockout(limit, &key, cost.get().into()).await?),
        None => deny_free(settings, limit, &key).await,
    };
    Some((picked, key, decision))
}

/// A lockout would let one burst stop a browser for long. A wait with a timeout of 0 is a check that starts none.
async fn check_without_lockout(limit: Chosen<'_>, key: &RequestKey, cost: u64) -> Option<Decision> {
    let timeout = Some(Duration::ZERO);
    match limit {
        Chosen::Memory(limited) => limited.limiter().consume_blocking(key, cost, timeout).ok(),
        #[cfg(feature = "shared")]
        Chosen::Shared(limited) => limited.consume(key, cost, timeout).await,
        #[cfg(feature = "shared")]
        Chosen::Concurrency(_) => None,
    }
}

/// Returns the denial of a blocked key. A lockout is no ban: that client must still be able to read its 429.
async fn ban(limit: Chosen<'_>, key: &RequestKey) -> Option<Decision> {
    if limit.member().has_lockout() {
        return None;
    }
    let decision = limit.peek(key).await?;
    decision.blocked.then_some(decision)
}

/// Returns the limit and the key that another request would get, or `None` if the preflight is free.
///
/// The application's functions may need a user, which a preflight does not have, so their panic leaves it free too.
pub(crate) async fn limit_and_key(settings: &Settings, parts: &Parts) -> Option<(Picked, RequestKey)> {
    let mut callbacks = pin!(async {
        if settings.dry_run || settings.skips(parts) {
            return None;
        }
        let picked = settings.pick_quietly(parts)?;
        settings.picked(&picked)?;
        Some((picked, settings.key.extract_async(parts).await?))
    });
    poll_fn(|context| catch_unwind(AssertUnwindSafe(|| callbacks.as_mut().poll(context))).unwrap_or(Poll::Ready(None)))
        .await
}

/// Returns the key under which the preflights of `key` count.
pub(crate) fn key_of(key: &RequestKey) -> RequestKey {
    Key::prefixed("preflight", key.as_key()).into()
}

/// Applies the decision about a preflight.
pub(crate) fn charge(
    settings: &Arc<Settings>,
    picked: Picked,
    key: RequestKey,
    decision: Option<Decision>,
    outer: Option<Arc<Attached>>,
) -> Charge {
    // The request that follows may have a row already, or a user with a larger plan.
    let kind = decision.map(|decision| decision.kind);
    if kind == Some(Kind::Saturated) || (kind == Some(Kind::ExceedsLimit) && settings.has_plans()) {
        return skip(settings, Picked::None, outer);
    }
    let mut attached = Attached::new(settings, picked, Some(key), decision, outer);
    attached.is_preflight = true;
    follow(attached, None)
}

/// Returns the response to a preflight over the limit. After a 429, the browser would not send its request.
pub(crate) fn refusal() -> Refusal {
    Refusal { status: 200, content_type: "text/plain", body: String::new() }
}

/// Returns whether a response answers a preflight. A browser needs one of these headers to go on.
pub(crate) fn is_answered(status: StatusCode, headers: &HeaderMap) -> bool {
    status.as_u16() < 300
        && (headers.contains_key(ACCESS_CONTROL_ALLOW_METHODS) || headers.contains_key(ACCESS_CONTROL_ALLOW_HEADERS))
}

/// Returns whether a key with this usage can be reset without losing anything.
pub(crate) fn is_idle(usage: &[Usage]) -> bool {
    usage.iter().all(|policy| policy.used == 0 && !policy.blocked)
}

/// Frees the place of a refunded preflight's key, which would otherwise count against the cap until the next sweep.
#[cfg(feature = "shared")]
pub(crate) async fn forget_if_idle(handle: &ratelimit_any::Handle, key: &RequestKey) {
    if handle.usage(key).await.is_ok_and(|usage| is_idle(&usage)) {
        // If the store fails, the sweep removes the key.
        let _ = handle.reset(key).await;
    }
}
