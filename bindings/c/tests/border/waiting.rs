//! Calls that wait for permits.

use super::*;
use std::ffi::c_void;
use std::ptr::null_mut;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

type Answer = (i32, Option<ratelimit_decision>);
type Done = Box<dyn FnOnce(Answer)>;

unsafe extern "C" fn done(context: *mut c_void, status: i32, decision: *const ratelimit_decision) {
    // SAFETY: each test here passes such a function, and the header says what the decision is.
    unsafe { Box::from_raw(context.cast::<Done>())((status, decision.as_ref().copied())) }
}

fn context(function: impl FnOnce(Answer) + 'static) -> *mut c_void {
    Box::into_raw(Box::<Done>::new(Box::new(function))).cast()
}

/// Starts a wait; returns its ticket.
pub(crate) fn start(limiter: *mut ratelimit_limiter, timeout_ms: u64, function: impl FnOnce(Answer) + 'static) -> u64 {
    let (context, mut ticket) = (context(function), 0);
    // SAFETY: each pointer is to what it says.
    let status =
        unsafe { ratelimit_consume_start(limiter, &key(b"ada"), 1, timeout_ms, Some(done), context, &mut ticket) };
    assert_eq!(status, RATELIMIT_OK, "{}", message());
    ticket
}

pub(crate) fn next<T>(answers: &Receiver<T>) -> T {
    answers.recv_timeout(Duration::from_secs(60)).expect("an answer")
}

pub(crate) fn cancel(ticket: u64) -> bool {
    let mut cancelled = false;
    // SAFETY: the pointer is to a bool.
    assert_eq!(unsafe { ratelimit_consume_cancel(ticket, &mut cancelled) }, RATELIMIT_OK);
    cancelled
}

pub(crate) fn consume(
    limiter: *mut ratelimit_limiter,
    cost: u64,
    timeout_ms: u64,
) -> (ratelimit_status, ratelimit_decision) {
    let mut decision = UNTOUCHED;
    // SAFETY: each pointer is to what it says.
    (unsafe { ratelimit_consume(limiter, &key(b"ada"), cost, timeout_ms, &mut decision) }, decision)
}

fn is_timed_out(decision: &ratelimit_decision) -> bool {
    // SAFETY: the pointer is to a decision.
    unsafe { ratelimit_is_timed_out(decision) }
}

#[test]
fn a_call_waits_until_it_has_its_permits_or_knows_that_it_will_not() {
    let limiter = limiter("bucket 1 + 20/second");
    for _ in 0..3 {
        let (status, decision) = consume(limiter, 1, RATELIMIT_FOREVER);
        assert_eq!((status, decision.kind, is_timed_out(&decision)), (RATELIMIT_OK, 0, false));
    }
    free(limiter);
    let limiter = super::limiter("sliding 1/day");
    check(limiter, &key(b"ada"), RATELIMIT_NOW);
    let (status, decision) = consume(limiter, 1, 1);
    assert_eq!((status, decision.kind, is_timed_out(&decision)), (RATELIMIT_OK, 1, true));
    let (status, decision) = consume(limiter, 1, 0);
    assert_eq!((status, decision.kind, is_timed_out(&decision)), (RATELIMIT_OK, 1, false), "0 is a check");
    assert_eq!(consume(limiter, 2, RATELIMIT_FOREVER).1.kind, 3, "no wait helps");
    assert_eq!(consume(limiter, 0, 0), (RATELIMIT_OUT_OF_RANGE, UNTOUCHED));
    free(limiter);
}

/// Starts 20 waits, and expects their permits in that order.
pub(crate) fn expect_order(limiter: *mut ratelimit_limiter) {
    let (sender, answers) = channel();
    for number in 0..20 {
        let sender = sender.clone();
        start(limiter, RATELIMIT_FOREVER, move |(_, decision)| sender.send((number, decision)).expect("it is read"));
    }
    let mut last_ms = 0;
    for expected in 0..20 {
        let (number, decision) = next(&answers);
        let decision = decision.expect("a decision");
        assert_eq!((number, decision.kind), (expected, 0));
        assert!(decision.at_ms >= std::mem::replace(&mut last_ms, decision.at_ms));
    }
}

#[test]
fn started_waits_are_answered_in_order() {
    for policy in ["sliding 1/10ms", "sliding 7/10ms", "sliding 100/10ms"] {
        let limiter = limiter(policy);
        expect_order(limiter);
        free(limiter);
    }
}

#[test]
fn a_cancelled_wait_has_no_answer_and_leaves_its_permit_to_the_next() {
    let (limiter, ada, (sender, answers)) = (limiter("sliding 1/day"), key(b"ada"), channel());
    check(limiter, &ada, RATELIMIT_NOW);
    let tickets = [0, 1].map(|number| {
        let sender = sender.clone();
        start(limiter, RATELIMIT_FOREVER, move |(status, _)| sender.send((number, status)).unwrap())
    });
    assert!(cancel(tickets[0]) && !cancel(tickets[0]));
    // SAFETY: each pointer is to what it says, or NULL.
    assert_eq!(unsafe { ratelimit_reset(limiter, &ada, null_mut()) }, RATELIMIT_OK);
    assert_eq!(next(&answers), (1, 0));
    assert!(!cancel(tickets[1]), "it has its answer");
    free(limiter);
    assert!(answers.try_recv().is_err());
}

#[test]
fn only_waits_that_were_not_cancelled_in_time_keep_a_permit() {
    let limiter = limiter("sliding 1000/day");
    let answered: u32 = (0..500).map(|_| u32::from(!cancel(start(limiter, RATELIMIT_FOREVER, drop)))).sum();
    assert_eq!(check(limiter, &key(b"ada"), RATELIMIT_NOW).remaining, 999 - answered);
    free(limiter);
}

#[test]
fn the_function_of_a_wait_can_block_behind_other_waits_and_free_another_limiter() {
    let (limiter, other, (sender, answers)) = (limiter("sliding 1/10ms"), limiter("sliding 1/day"), channel());
    check(other, &key(b"ada"), RATELIMIT_NOW);
    let closed = sender.clone();
    start(other, RATELIMIT_FOREVER, move |(status, _)| closed.send(status).unwrap());
    start(limiter, RATELIMIT_FOREVER, move |_| {
        let _ = [0; 3].map(|_| start(limiter, RATELIMIT_FOREVER, drop));
        let kind = consume(limiter, 1, RATELIMIT_FOREVER).1.kind;
        free(other);
        sender.send(kind).unwrap();
    });
    assert_eq!([next(&answers), next(&answers)], [RATELIMIT_CLOSED as i32, 0]);
    free(limiter);
}

#[test]
fn an_answer_that_is_known_at_once_needs_no_function() {
    let (limiter, (sender, answers)) = (limiter("sliding 1/day"), channel());
    // Only the second call uses it.
    let context = context(move |(status, _)| sender.send((status, message())).unwrap());
    let [at_once, started] = [0; 2].map(|_| {
        let (ada, mut decision, mut ticket) = (key(b"ada"), UNTOUCHED, 7);
        // SAFETY: each pointer is to what it says.
        let status = unsafe {
            ratelimit_consume_or_start(
                limiter,
                &ada,
                1,
                RATELIMIT_FOREVER,
                Some(done),
                context,
                &mut decision,
                &mut ticket,
            )
        };
        (status, decision.kind, ticket == 0)
    });
    assert_eq!((at_once, started), ((RATELIMIT_OK, 0, true), (RATELIMIT_OK, UNTOUCHED.kind, false)));
    free(limiter);
    assert_eq!(answers.try_recv(), Ok((RATELIMIT_CLOSED as i32, "the limiter is closed, so no call can wait for it")));
}

#[test]
fn a_limiter_that_is_closed_or_freed_ends_its_waits() {
    for closes in [true, false] {
        let limiter = limiter("sliding 1/day");
        check(limiter, &key(b"ada"), RATELIMIT_NOW);
        let (sender, answers) = channel();
        start(limiter, RATELIMIT_FOREVER, move |answer| sender.send(answer).unwrap());
        if closes {
            // SAFETY: it is a limiter.
            assert_eq!(unsafe { ratelimit_close(limiter) }, RATELIMIT_OK);
            assert_eq!(next(&answers), (RATELIMIT_CLOSED as i32, None));
            assert_eq!(consume(limiter, 1, 60_000), (RATELIMIT_CLOSED, UNTOUCHED));
            assert_eq!(message(), "the limiter is closed, so no call can wait for it");
            assert_eq!(check(limiter, &key(b"eve"), RATELIMIT_NOW).kind, 0, "checks go on");
        }
        free(limiter);
        if !closes {
            assert_eq!(next(&answers), (RATELIMIT_CLOSED as i32, None));
        }
    }
}

#[test]
fn wrong_arguments_start_nothing() {
    let limiter = limiter("1/day");
    // SAFETY: each pointer is to what it says, or NULL.
    unsafe {
        let (ada, context) = (key(b"ada"), null_mut());
        assert_eq!(ratelimit_consume_start(limiter, &ada, 1, 0, None, context, null_mut()), RATELIMIT_NULL_POINTER);
        assert_eq!((field(), message()), ("done", "done is NULL"));
        assert_eq!(
            ratelimit_consume_start(limiter, &ada, 0, 0, Some(done), context, null_mut()),
            RATELIMIT_OUT_OF_RANGE
        );
        assert!(!ratelimit_is_timed_out(ptr::null()));
    }
    free(limiter);
}
