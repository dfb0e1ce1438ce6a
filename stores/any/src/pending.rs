//! A call that can be awaited, or waited for in a thread.

use ratelimit_core::driver::Call;
use ratelimit_shared::runtime;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::time::{Sleep, sleep};

/// A call that has begun. Write `.await` or [`.wait()`](Pending::wait) for its answer.
///
/// If it is dropped while it waits for its store or for permits, a check takes nothing. A charge or a block goes on.
#[derive(Debug)]
#[must_use = "write .await or .wait() to get the answer"]
pub struct Pending<T> {
    call: Call<T>,
    timer: Option<Pin<Box<Sleep>>>,
}

impl<T: 'static> Pending<T> {
    /// Blocks the thread until there is an answer.
    pub fn wait(self) -> T {
        self.call.wait()
    }
}

impl<T> From<Call<T>> for Pending<T> {
    fn from(call: Call<T>) -> Pending<T> {
        Pending { call, timer: None }
    }
}

impl<T: Unpin + 'static> Future for Pending<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let Pending { call, timer } = self.get_mut();
        call.poll_with(context, Pin::new(timer), |time| {
            let runtime = runtime();
            let _inside = runtime.enter();
            Box::pin(sleep(time))
        })
    }
}
