//! Tells a browser's CORS preflight from a request that is only labelled as one.

use http::header::{
    ACCESS_CONTROL_REQUEST_METHOD, AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, ORIGIN, TRANSFER_ENCODING,
};
use http::{HeaderMap, HeaderName, Method, Request, Version};
use std::any::Any;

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
