//! Response body types that can carry a denial.

use bytes::Bytes;
use http_body_util::combinators::{BoxBody, UnsyncBoxBody};
use http_body_util::{BodyExt, Full};

/// A response body type that the middleware can construct for a denial. Handlers' own bodies are never modified.
pub trait RefusalBody {
    /// Creates a complete body that contains exactly these bytes.
    fn of(text: Bytes) -> Self;
}

/// Invalid UTF-8, which only `on_denied` can return, is replaced with U+FFFD.
impl RefusalBody for String {
    fn of(text: Bytes) -> Self {
        String::from_utf8_lossy(&text).into_owned()
    }
}

impl RefusalBody for Full<Bytes> {
    fn of(text: Bytes) -> Self {
        Full::new(text)
    }
}

impl<E> RefusalBody for BoxBody<Bytes, E> {
    fn of(text: Bytes) -> Self {
        Full::new(text).map_err(|never| match never {}).boxed()
    }
}

impl<E> RefusalBody for UnsyncBoxBody<Bytes, E> {
    fn of(text: Bytes) -> Self {
        Full::new(text).map_err(|never| match never {}).boxed_unsync()
    }
}

#[cfg(feature = "axum")]
impl RefusalBody for axum::body::Body {
    fn of(text: Bytes) -> Self {
        axum::body::Body::from(text)
    }
}

#[cfg(feature = "tonic")]
impl RefusalBody for tonic::body::Body {
    fn of(text: Bytes) -> Self {
        tonic::body::Body::new(Full::new(text))
    }
}
