//! The response body that holds a request's place.

use crate::body::RefusalBody;
use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use pin_project_lite::pin_project;
use ratelimit_any::Lease;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

pin_project! {
    /// A response body that releases its request's place when it ends, fails or is dropped. Its frames are unchanged.
    #[derive(Debug, Default)]
    pub struct LeasedBody<B> {
        // Dropped first, so that its work has stopped before the place is free.
        #[pin]
        inner: B,
        lease: Option<Lease>,
    }
}

impl<B> LeasedBody<B> {
    pub(super) fn new(inner: B, lease: Option<Lease>) -> LeasedBody<B> {
        LeasedBody { inner, lease }
    }
}

impl<B: Body> Body for LeasedBody<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        let mut this = self.project();
        let frame = ready!(this.inner.as_mut().poll_frame(context));
        // The release starts before the last frame is sent, and so before the client's next request.
        if !matches!(&frame, Some(Ok(frame)) if frame.is_data()) || this.inner.is_end_stream() {
            *this.lease = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

impl<B: RefusalBody> RefusalBody for LeasedBody<B> {
    fn of(text: Bytes) -> Self {
        LeasedBody::new(B::of(text), None)
    }
}
