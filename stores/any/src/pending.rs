//! A call that can be awaited, or waited for by blocking the thread.

use ratelimit_core::driver::Call;
use ratelimit_shared::RuntimeThread;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::time::{Sleep, sleep};

/// Separate from the runtime of the stores, so that timers work without free file descriptors.
static TIMERS: RuntimeThread = RuntimeThread::new("ratelimit-timer", Builder::enable_time);

/// A call in flight. Use `.await` or [`.wait()`](Pending::wait) to get its result.
///
/// Unlike most futures, it is not lazy: the call starts when it is created. A check in memory or in the file store is
/// decided then, so its permits stay taken even if you never await it.
///
/// Dropping it cancels a check that is waiting for the store or for permits, and no permits are taken. A charge or a
/// block still completes.
#[derive(Debug)]
#[must_use = "write .await or .wait() to get the answer"]
pub struct Pending<T> {
    call: Call<T>,
    timer: Option<Timer>,
}

impl<T: 'static> Pending<T> {
    /// Blocks the current thread until the result is available.
    #[inline]
    pub fn wait(self) -> T {
        self.call.wait()
    }
}

impl<T> From<Call<T>> for Pending<T> {
    #[inline]
    fn from(call: Call<T>) -> Pending<T> {
        Pending { call, timer: None }
    }
}

impl<T: Unpin + 'static> Future for Pending<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let Pending { call, timer } = self.get_mut();
        call.poll_with(context, Pin::new(timer), Timer::new)
    }
}

/// Holds `None` if no thread can be started. Then the task yields and polls its call again, which reads the clock.
#[derive(Debug)]
struct Timer(Option<Pin<Box<Sleep>>>);

impl Timer {
    fn new(time: Duration) -> Timer {
        Timer(TIMERS.handle().ok().map(|runtime| {
            let _inside = runtime.enter();
            Box::pin(sleep(time))
        }))
    }
}

impl Future for Timer {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if let Some(sleep) = &mut self.0 {
            return sleep.as_mut().poll(context);
        }
        context.waker().wake_by_ref();
        Poll::Pending
    }
}
