//! Follows the turns of this thread's event loop. The number of checks in a turn tells how busy the loop is.

use std::cell::{Cell, RefCell};
use std::mem;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::task::Waker;

/// With only one batch for each turn, the event loop would have no work while the store decides, and serve up to a fifth
/// fewer requests.
const BATCHES_PER_TURN: usize = 2;
/// Larger batches save almost nothing more.
pub(super) const MAX_CALLS: usize = 16;

thread_local! {
    /// Apart from the rest, so that it can be read while a thread exits.
    static IS_BATCHING: Cell<bool> = const { Cell::new(false) };
    static EVENT_LOOP: RefCell<EventLoop> = RefCell::default();
}

/// One turn of an event loop. Drop it when the turn ends, which sends its last batches.
#[doc(hidden)]
#[derive(Debug)]
pub struct Turn(Arc<Batchers>);

/// The batchers in which a turn may have left checks.
#[derive(Debug, Default)]
struct Batchers(Mutex<Vec<Waker>>);

impl Drop for Batchers {
    fn drop(&mut self) {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner).drain(..).for_each(Waker::wake);
    }
}

#[derive(Default)]
struct EventLoop {
    turn: Weak<Batchers>,
    /// A turn that has just begun, until `batched` returns it.
    begun: Option<Turn>,
    checks: usize,
    previous_checks: usize,
}

/// Starts a check of an event loop, which may be buffered. Also returns the loop's turn, if the check has begun one.
#[doc(hidden)]
pub fn batched<T>(start: impl FnOnce() -> T) -> (T, Option<Turn>) {
    /// Ends the batching, also after a panic.
    struct Scope;
    impl Drop for Scope {
        fn drop(&mut self) {
            IS_BATCHING.set(false);
        }
    }
    IS_BATCHING.set(true);
    let _scope = Scope;
    let started = start();
    (started, EVENT_LOOP.with_borrow_mut(|event_loop| event_loop.begun.take()))
}

pub(super) fn is_batching() -> bool {
    IS_BATCHING.get()
}

/// Counts a check, and returns its turn with the size of a full batch. A lone check begins no turn, because learning of
/// its end costs system calls.
pub(super) fn join(is_lone: bool) -> Option<(Turn, usize)> {
    EVENT_LOOP.with_borrow_mut(|event_loop| {
        let turn = match event_loop.turn.upgrade() {
            Some(turn) => turn,
            None if is_lone => return None,
            None => event_loop.begin_turn(),
        };
        event_loop.checks += 1;
        let checks = event_loop.checks.max(event_loop.previous_checks);
        Some((Turn(turn), (checks / BATCHES_PER_TURN).min(MAX_CALLS)))
    })
}

impl EventLoop {
    fn begin_turn(&mut self) -> Arc<Batchers> {
        let turn = Arc::default();
        self.turn = Arc::downgrade(&turn);
        self.begun = Some(Turn(Arc::clone(&turn)));
        self.previous_checks = mem::take(&mut self.checks);
        turn
    }
}

impl Turn {
    pub(super) fn wake_at_end(&self, batcher: Waker) {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner).push(batcher);
    }
}
