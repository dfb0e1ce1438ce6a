//! Converts between HTTP and gRPC statuses. gRPC clients read `grpc-status`, and cannot decode an HTTP error's body.

use crate::body::RefusalBody;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, Response, StatusCode};
use ratelimit_core::http::Refusal;

const PERMISSION_DENIED: u16 = 7;
const RESOURCE_EXHAUSTED: u16 = 8;

/// Returns the request's content type if it is that of gRPC or gRPC-Web.
pub(crate) fn content_type(parts: &Parts) -> Option<&HeaderValue> {
    let value = parts.headers.get(CONTENT_TYPE).filter(|_| parts.method == Method::POST)?;
    let base = value.to_str().ok()?.split(['+', ';']).next()?.trim();
    let names = ["application/grpc", "application/grpc-web", "application/grpc-web-text"];
    names.iter().any(|name| base.eq_ignore_ascii_case(name)).then_some(value)
}

/// Returns the HTTP status that `google.rpc.Code` gives for a response's `grpc-status` header, if it has one.
pub(crate) fn equivalent_status(headers: &HeaderMap) -> Option<StatusCode> {
    let status = match headers.get("grpc-status")?.as_bytes() {
        b"0" => 200,                // OK
        b"1" => 499,                // CANCELLED
        b"3" | b"9" | b"11" => 400, // INVALID_ARGUMENT, FAILED_PRECONDITION, OUT_OF_RANGE
        b"4" => 504,                // DEADLINE_EXCEEDED
        b"5" => 404,                // NOT_FOUND
        b"6" | b"10" => 409,        // ALREADY_EXISTS, ABORTED
        b"7" => 403,                // PERMISSION_DENIED
        b"8" => 429,                // RESOURCE_EXHAUSTED
        b"12" => 501,               // UNIMPLEMENTED
        b"14" => 503,               // UNAVAILABLE
        b"16" => 401,               // UNAUTHENTICATED
        _ => 500,                   // INTERNAL, DATA_LOSS, UNKNOWN, or an invalid code
    };
    StatusCode::from_u16(status).ok()
}

/// Converts a denial in plain text to a trailers-only response.
pub(crate) fn response_of<B: RefusalBody>(refusal: &Refusal, content_type: &HeaderValue) -> Response<B> {
    let code = if refusal.status == 403 { PERMISSION_DENIED } else { RESOURCE_EXHAUSTED };
    let mut response = Response::new(B::of(Bytes::new()));
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, content_type.clone());
    headers.insert("grpc-status", code.into());
    // Policy names are printable ASCII, so nothing else needs percent-encoding.
    if let Ok(message) = HeaderValue::try_from(refusal.body.trim_end().replace('%', "%25")) {
        headers.insert("grpc-message", message);
    }
    response
}
