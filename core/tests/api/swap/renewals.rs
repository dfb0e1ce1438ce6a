//! The renewers of several event loops in one concurrency limit.

use super::world::{DEADLINE_MS, Process};
use ratelimit_core::AsKey;
use ratelimit_core::concurrency::{Lease, Places};
use ratelimit_core::driver::{Call, OnFailure, Step};
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

/// A third of a lease.
const PERIOD_MS: u64 = 1_200_000;

struct Jobs {
    process: Process,
    places: Arc<Places>,
    leases: Vec<Lease>,
    cap: usize,
}

impl Jobs {
    fn new(cap: usize) -> Jobs {
        let (process, places) = Process::with_places(OnFailure::Local);
        Jobs { process, places, leases: Vec::new(), cap }
    }

    fn acquire(&self, key: &str) -> Option<Lease> {
        let mut call = self.places.acquire(key.as_key(), Some(Duration::ZERO));
        self.process.finish(&mut call).ok()
    }

    /// Moves the clock to just before the renewals, polls as the timers would have, and then makes the leases due.
    fn reach_renewals(&self, renewers: [&mut Call<()>; 2]) {
        self.process.database.advance(PERIOD_MS - 10);
        for renewer in renewers {
            assert_eq!(self.poll(renewer), 0);
        }
        self.process.database.advance(10);
    }

    /// Holds a place, and returns the renewer if it is the first of its event loop.
    fn hold(&mut self, key: &str, loop_id: u64) -> Option<Call<()>> {
        let lease = self.acquire(key).unwrap();
        let mut renewer = lease.renew_on(loop_id, self.cap);
        self.leases.push(lease);
        if let Some(renewer) = &mut renewer {
            self.poll(renewer);
        }
        renewer
    }

    /// Returns how many functions the poll has called.
    fn poll(&self, renewer: &mut Call<()>) -> usize {
        let before = self.process.in_flight().len();
        assert!(matches!(renewer.poll(Waker::noop()), Step::Sleep(Some(1..))));
        self.process.in_flight().len() - before
    }
}

#[test]
fn each_event_loop_renews_its_own_leases() {
    let mut jobs = Jobs::new(8);
    let (mut first, mut second) = (jobs.hold("ada", 1).unwrap(), jobs.hold("bob", 2).unwrap());
    assert!(jobs.hold("eve", 2).is_none());
    jobs.reach_renewals([&mut first, &mut second]);
    assert_eq!((jobs.poll(&mut first), jobs.poll(&mut second)), (1, 2));
}

#[test]
fn a_lease_that_outlives_its_event_loop_is_taken_over() {
    let mut jobs = Jobs::new(8);
    let (mut first, mut second) = (jobs.hold("ada", 1).unwrap(), jobs.hold("bob", 2).unwrap());
    jobs.reach_renewals([&mut first, &mut second]);
    drop(first);
    assert_eq!(jobs.poll(&mut second), 2);
}

#[test]
fn event_loops_share_the_cap_and_the_oldest_lease_goes_first() {
    let mut jobs = Jobs::new(1);
    let mut first = jobs.hold("ada", 1).unwrap();
    jobs.process.database.advance(1);
    let mut second = jobs.hold("bob", 2).unwrap();
    jobs.process.database.advance(1);
    assert!(jobs.hold("eve", 1).is_none());
    jobs.reach_renewals([&mut first, &mut second]);
    for expected in ["load ada", "swap ada", "load bob", "swap bob", "load eve"] {
        for _ in 0..2 {
            jobs.poll(&mut first);
            jobs.poll(&mut second);
        }
        assert_eq!(jobs.process.in_flight(), [expected]);
        jobs.process.answer(0);
    }
}

#[test]
fn a_stopped_event_loop_does_not_keep_its_share_of_the_cap() {
    let mut jobs = Jobs::new(1);
    let (mut first, mut second) = (jobs.hold("ada", 1).unwrap(), jobs.hold("bob", 2).unwrap());
    jobs.reach_renewals([&mut first, &mut second]);
    assert_eq!((jobs.poll(&mut first), jobs.poll(&mut second)), (1, 0));
    jobs.process.database.advance(DEADLINE_MS + 1_000);
    assert_eq!(jobs.poll(&mut second), 1);
}

#[test]
fn the_ledger_still_bounds_grants_after_the_first_event_loop_has_ended() {
    let mut jobs = Jobs::new(8);
    let (first, _second) = (jobs.hold("ada", 1), jobs.hold("bob", 2));
    drop(first);
    jobs.process.database.rows.lock().unwrap().clear();
    assert!(jobs.acquire("bob").is_none());
}

fn has_ended(call: &mut Call<()>) -> bool {
    call.poll(Waker::noop()) == Step::Done(())
}

impl Jobs {
    /// Starts releasing the newest lease.
    fn release(&mut self) -> Call<()> {
        let mut release = self.leases.pop().unwrap().release();
        assert!(!has_ended(&mut release));
        release
    }

    /// Lets the newest function of a release return, until the store has confirmed it.
    fn confirm(&self, release: &mut Call<()>) {
        while !has_ended(release) {
            self.process.answer(self.process.in_flight().len() - 1);
        }
    }

    fn fail(&self, release: &mut Call<()>) {
        self.process.reply(0, Err("the database is down".into()));
        assert!(has_ended(release));
    }
}

#[test]
fn the_renewer_of_an_event_loop_ends_with_its_last_release_and_that_of_a_thread_lingers() {
    for (loop_id, ends) in [(1, true), (0, false)] {
        let mut jobs = Jobs::new(8);
        let mut renewer = jobs.hold("ada", loop_id).unwrap();
        let mut release = jobs.release();
        assert!(!has_ended(&mut renewer));
        jobs.confirm(&mut release);
        assert_eq!(has_ended(&mut renewer), ends);
    }
}

#[test]
fn a_renewer_does_not_wait_for_the_release_of_another_event_loop() {
    let mut jobs = Jobs::new(8);
    let (mut first, mut second) = (jobs.hold("ada", 1).unwrap(), jobs.hold("bob", 2).unwrap());
    let _slow_release = jobs.release();
    assert!(!has_ended(&mut second));
    let mut release = jobs.release();
    jobs.confirm(&mut release);
    assert!(has_ended(&mut first));
    assert!(!has_ended(&mut second));
}

#[test]
fn a_failed_release_is_resent_whichever_event_loop_closes() {
    for closed in 0..2 {
        let mut jobs = Jobs::new(8);
        let mut renewers = vec![jobs.hold("ada", 1).unwrap(), jobs.hold("bob", 2).unwrap()];
        let mut release = jobs.release();
        jobs.fail(&mut release);
        assert!(!has_ended(&mut renewers[1]));
        let mut release = jobs.release();
        jobs.confirm(&mut release);
        drop(renewers.remove(closed));
        assert_eq!((jobs.poll(&mut renewers[0]), jobs.process.in_flight()), (1, vec!["load bob".into()]));
        jobs.confirm(&mut renewers[0]);
        assert!(jobs.acquire("bob").is_some());
    }
}

#[test]
fn a_reply_resends_the_releases_of_a_stopped_event_loop() {
    let mut jobs = Jobs::new(8);
    let _stopped = jobs.hold("ada", 1).unwrap();
    let mut release = jobs.release();
    jobs.fail(&mut release);
    jobs.process.database.advance(10_000);
    assert!(jobs.acquire("ada").is_none());
    jobs.process.drain();
    assert!(jobs.acquire("ada").is_some());
}
