//! The threads that talk to stores, for programs that have no tokio runtime of their own.

use crate::process::PerProcess;
use std::sync::{Arc, OnceLock};
use tokio::runtime::{Builder, Runtime};

/// Two threads must not both make one: the spare one cannot be dropped in async code.
static RUNTIME: PerProcess<OnceLock<Arc<Runtime>>> = PerProcess::new();

/// Returns the runtime of this process. It starts at the first call, and again after a fork.
///
/// # Panics
/// If the system refuses a thread.
#[doc(hidden)]
pub fn runtime() -> Arc<Runtime> {
    Arc::clone(RUNTIME.get(OnceLock::new).get_or_init(|| {
        // The threads only pass on answers of servers, so few are enough.
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(2).thread_name("ratelimit").enable_all().build().expect("a thread can be started").into()
    }))
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    #[test]
    fn async_code_of_several_threads_can_start_it_at_once() {
        let all_there = Barrier::new(16);
        let start = || {
            let own = super::Builder::new_current_thread().build().expect("it needs no thread");
            all_there.wait();
            own.block_on(async { super::runtime() });
        };
        std::thread::scope(|scope| (0..16).for_each(|_| drop(scope.spawn(start))));
    }
}
