//! Views, and calls for several limiters. tests/ffi replays the vectors of their decisions.

use super::stores::{Counts, open, with_store};
use super::waiting::{cancel, next, start};
use super::*;
use std::ffi::c_void;
use std::ptr::{null, null_mut};
use std::sync::mpsc::{Receiver, Sender, channel};

/// A status, what remains by each decision, and the index.
type Answer = (i32, Vec<u32>, usize);

unsafe extern "C" fn done(
    context: *mut c_void,
    status: i32,
    each: *const ratelimit_decision,
    count: usize,
    index: usize,
) {
    // SAFETY: `start_all` passes a sender, and the header says that there are so many decisions.
    unsafe {
        let remaining = (0..count).map(|place| (*each.add(place)).remaining).collect();
        Box::from_raw(context.cast::<Sender<Answer>>()).send((status, remaining, index)).expect("it is read");
    }
}

fn request(limiter: *mut ratelimit_limiter) -> ratelimit_request {
    ratelimit_request { limiter, key: key(b"ada"), cost: 1 }
}

/// Starts a wait that has no answer at once; returns its ticket too.
fn start_all(limiters: [*mut ratelimit_limiter; 2]) -> (u64, Receiver<Answer>) {
    let ((sender, answers), requests) = (channel::<Answer>(), limiters.map(request));
    let (context, mut each, mut index, mut ticket) = (Box::into_raw(Box::new(sender)).cast(), [UNTOUCHED; 2], 7, 0);
    // SAFETY: each pointer is to what it says.
    let status = unsafe {
        let (first, each) = (requests.as_ptr(), each.as_mut_ptr());
        ratelimit_consume_all_or_start(first, 2, RATELIMIT_FOREVER, Some(done), context, each, &mut index, &mut ticket)
    };
    assert_eq!((status, each, index), (RATELIMIT_OK, [UNTOUCHED; 2], 7));
    (ticket, answers)
}

fn used_up() -> *mut ratelimit_limiter {
    let limiter = limiter("sliding 1/day");
    check(limiter, &key(b"ada"), RATELIMIT_NOW);
    limiter
}

fn reset(limiter: *mut ratelimit_limiter) {
    // SAFETY: each pointer is to what it says, or NULL.
    assert_eq!(unsafe { ratelimit_reset(limiter, &key(b"ada"), null_mut()) }, RATELIMIT_OK);
}

#[test]
fn to_free_a_view_or_its_original_ends_only_its_own_waits() {
    for freed in [0, 1] {
        let (mut both, text) = ([used_up(), null_mut()], "sliding 1/day");
        // SAFETY: each pointer is to what it says.
        let status = unsafe { ratelimit_with_limits(both[0], text.as_ptr().cast(), text.len(), &mut both[1]) };
        assert_eq!(status, RATELIMIT_OK);
        let answers = both.map(|limiter| {
            let (sender, answers) = channel();
            start(limiter, RATELIMIT_FOREVER, move |(status, _)| sender.send(status).unwrap());
            answers
        });
        free(both[freed]);
        assert_eq!(answers[freed].try_recv(), Ok(RATELIMIT_CLOSED as i32));
        reset(both[1 - freed]);
        assert_eq!(next(&answers[1 - freed]), 0);
        free(both[1 - freed]);
    }
}

#[test]
fn a_wait_for_several_limiters_ends_by_a_cancel_its_permits_or_a_free_of_any() {
    let both = [limiter("sliding 5/day"), used_up()];
    assert!(cancel(start_all(both).0));
    let (_, answers) = start_all(both);
    reset(both[1]);
    assert_eq!(next(&answers), (0, vec![4, 0], 2));
    let (_, answers) = start_all(both);
    free(both[0]);
    assert_eq!(answers.try_recv(), Ok((RATELIMIT_CLOSED as i32, vec![], 0)));
    free(both[1]);
}

#[test]
fn a_function_of_the_caller_counts_the_last_request() {
    let counts = Counts::default();
    let both = [Some("memory://"), None].map(|store| open(&with_store("last", store, &counts)).2);
    for (order, status) in [(both, RATELIMIT_OK), ([both[1], both[0]], RATELIMIT_UNSUPPORTED)] {
        let (requests, mut each) = (order.map(request), [UNTOUCHED; 2]);
        // SAFETY: each pointer is to what it says.
        assert_eq!(unsafe { ratelimit_check_all(requests.as_ptr(), 2, 0, each.as_mut_ptr(), &mut 0) }, status);
    }
    assert_eq!(counts.lock().unwrap().values().sum::<u64>(), 1);
    both.into_iter().for_each(free);
}

#[test]
fn wrong_arguments_take_and_write_nothing() {
    let (limiter, ada, mut decisions, mut index) = (limiter("5/day"), key(b"ada"), [UNTOUCHED; 2], 7);
    let requests = [request(limiter), request(null_mut())];
    let (first, each) = (requests.as_ptr(), decisions.as_mut_ptr());
    let is_null = |status, name| assert_eq!((status, field()), (RATELIMIT_NULL_POINTER, name));
    // SAFETY: each pointer is to what it says, or is refused.
    unsafe {
        is_null(ratelimit_check_all(first, 2, 0, each, &mut index), "limiter");
        is_null(ratelimit_check_all(null(), 1, 0, each, &mut index), "requests");
        is_null(ratelimit_check_all(first, 1, 0, null_mut(), &mut index), "decisions");
        is_null(ratelimit_consume_all(first, 1, 0, each, null_mut()), "index");
        is_null(ratelimit_consume_all_or_start(first, 1, 0, None, null_mut(), each, &mut index, &mut 0), "done");
        is_null(ratelimit_settle(limiter, &ada, null(), 1, 0, null_mut()), "decision");
        is_null(ratelimit_undo(limiter, &ada, null(), 0, null_mut()), "decision");
        is_null(ratelimit_undo_or_start(limiter, &ada, null(), None, null_mut(), &mut 0), "decision");
        is_null(ratelimit_refund_or_start(limiter, &ada, null(), None, null_mut(), &mut 0), "decision");
        is_null(ratelimit_settle_or_start(limiter, &ada, null(), 1, None, null_mut(), &mut 0), "done");
        is_null(ratelimit_settle_or_start(limiter, &ada, null(), 1, None, null_mut(), null_mut()), "ticket");
        is_null(ratelimit_shares_counters(limiter, limiter, null_mut()), "are_shared");
        is_null(ratelimit_with_limits(limiter, c"9/day".as_ptr(), 5, null_mut()), "view");
        is_null(ratelimit_with_policies(limiter, null(), 1, &mut null_mut()), "policies");
        assert_eq!(ratelimit_check_all(first, usize::MAX, 0, each, &mut index), RATELIMIT_TOO_LONG);
        assert!(!ratelimit_is_blocked(null()));
    }
    assert_eq!((decisions, index, check(limiter, &ada, 0).remaining), ([UNTOUCHED; 2], 7, 4));
    free(limiter);
}
