//! The handler of every route, and the calls that a request tells it to make.

use crate::{CANCEL, CLOCK, header};
use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::header::{ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS};
use http::{Extensions, HeaderMap, HeaderValue, StatusCode};
use http_body::Frame;
use ratelimit_tower::{Correction, RateLimitLayer, Settlement, decisions};
use std::convert::Infallible;
use std::future::pending;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

/// The later calls of the handlers that have outlasted their timeout.
static STALLED: Mutex<Vec<LaterCalls>> = Mutex::new(Vec::new());
/// The corrections that no handler has awaited.
static STARTED: Mutex<Vec<Correction>> = Mutex::new(Vec::new());

pub(crate) async fn answer(
    State(limits): State<Arc<[RateLimitLayer]>>,
    headers: HeaderMap,
    extensions: Extensions,
) -> Response {
    let text = |name| header::<String>(&headers, name).unwrap_or_default();
    let settlements: Vec<_> = limits.iter().map(|limit| limit.settlement(&extensions)).collect();
    for call in text("x-calls").split_terminator(',') {
        if let Some(correction) = make_call(call, &settlements) {
            correction.await;
        }
    }
    let later = LaterCalls { calls: text("x-later-calls"), settlements };
    let remaining: Vec<_> = decisions(&extensions).iter().map(|decision| decision.remaining.to_string()).collect();
    let body = format!("remaining={}", remaining.join(","));
    let status = header(&headers, "x-status").unwrap_or(StatusCode::OK);
    let mut own = HeaderMap::new();
    match text("x-end").as_str() {
        "cors" => _ = own.insert(ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("POST")),
        "cors-headers" => _ = own.insert(ACCESS_CONTROL_ALLOW_HEADERS, HeaderValue::from_static("content-type")),
        "throw" => panic!("broken"),
        "timeout" => {
            STALLED.lock().expect("nothing panics under the lock").push(later);
            pending().await
        }
        "cancel" => {
            CANCEL.notify_one();
            pending().await
        }
        "disconnect" => {
            println!("handler waits");
            pending().await
        }
        end @ ("stream" | "abort") => {
            let stream = Stream { first: Some(body.into()), ends: end == "stream", later: Some(later) };
            return (status, Body::new(stream)).into_response();
        }
        _ => {}
    }
    (status, own, body).into_response()
}

/// Makes the calls that are still due, and waits for all corrections.
pub(crate) async fn finish_calls() {
    STALLED.lock().expect("nothing panics under the lock").clear();
    let started = std::mem::take(&mut *STARTED.lock().expect("nothing panics under the lock"));
    for correction in started {
        correction.await;
    }
}

fn make_call(call: &str, settlements: &[Settlement]) -> Option<Correction> {
    let limit = |index: &str| &settlements[index.parse::<usize>().expect("it is an index")];
    match call.split_whitespace().collect::<Vec<_>>()[..] {
        // The type rules out a wrong cost, so it is the handler that fails on one.
        ["settle", index, cost] => return Some(limit(index).settle(cost.parse().expect("it is a cost"))),
        ["refund", index] => return Some(limit(index).refund()),
        ["reset", index] => return Some(limit(index).reset()),
        ["wait", ms] => CLOCK.advance(ms.parse().expect("it is a time")).expect("it is in range"),
        // A denial is a value in Rust, and no layer would recognize one that a handler raised.
        ["guard"] => panic!("denied"),
        ["guard", "caught"] => {}
        _ => panic!("{call} is no call"),
    }
    None
}

/// Makes its calls when it is dropped, as the clean-up of a handler or a stream would.
struct LaterCalls {
    calls: String,
    settlements: Vec<Settlement>,
}

impl Drop for LaterCalls {
    fn drop(&mut self) {
        let started: Vec<_> =
            self.calls.split_terminator(',').filter_map(|call| make_call(call, &self.settlements)).collect();
        STARTED.lock().expect("nothing panics under the lock").extend(started);
    }
}

/// A body of one chunk. If it never `ends`, it is dropped when the client leaves.
struct Stream {
    first: Option<Bytes>,
    ends: bool,
    later: Option<LaterCalls>,
}

impl http_body::Body for Stream {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if let Some(chunk) = self.first.take() {
            return Poll::Ready(Some(Ok(Frame::data(chunk))));
        }
        if !self.ends {
            return Poll::Pending;
        }
        drop(self.later.take());
        Poll::Ready(None)
    }
}
