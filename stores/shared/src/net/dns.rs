//! DNS lookups that outlive the attempt that started them, so that a store also connects if DNS is slower than an attempt.
//!
//! An attempt waits for one lookup. If it took the first result of any, all overlapping attempts would connect at once.
//! A slow result is also kept for later attempts.

use super::dns_wait;
use crate::{PerProcess, now_ms, spawn_thread};
use std::collections::HashMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// The longest that a caller waits for DNS, and that addresses are kept.
const MAX_MS: u64 = 60_000;
/// Addresses are kept for this many times as long as their lookup took, so those of a healthy DNS are hardly ever reused.
/// An attempt may need a second name, such as the primary that a Sentinel reports, and the first must outlast that lookup.
const KEPT_PER_LOOKUP: u64 = 4;
/// For at most this long, callers share a lookup in flight. A store's connection attempts are further apart, so each
/// starts its own.
const SHARED_MS: u64 = 400;
/// Once a process has this many lookup threads, new lookups back off, because most of those threads must be hung.
const MANY_THREADS: usize = 450;

/// Per process, because the threads of the lookups do not survive a fork.
static HOSTS: PerProcess<Mutex<HashMap<String, Arc<Mutex<Lookups>>>>> = PerProcess::new();
/// Counts the lookup threads: each holds one reference to this `Arc`.
static THREADS: PerProcess<()> = PerProcess::new();

type Addresses = Vec<SocketAddr>;

/// Returns the addresses of a host.
pub async fn resolve(host: &str, port: u16) -> io::Result<Addresses> {
    if let Ok(ip) = host.parse() {
        return Ok(vec![SocketAddr::new(ip, port)]);
    }
    let _waiting = dns_wait::begin();
    let Ok(result) = timeout(Duration::from_millis(MAX_MS), request(host)?).await else {
        return Err(io::Error::new(io::ErrorKind::TimedOut, format!("DNS has not resolved {host} after {MAX_MS} ms")));
    };
    let mut addresses = result.map_err(io::Error::other)??;
    for address in &mut addresses {
        address.set_port(port);
    }
    Ok(addresses)
}

/// Makes later calls of [`resolve`] ignore the lookups that have begun so far. A store calls it before it replaces a
/// connection, because a failover may have moved the name.
pub fn forget_addresses(host: &str) {
    lock(&HOSTS.get(Mutex::default)).remove(host);
}

/// Starts a lookup if one is due, and returns the receiver of the kept addresses, or else of the newest lookup's result.
fn request(host: &str) -> io::Result<oneshot::Receiver<io::Result<Addresses>>> {
    let hosts = HOSTS.get(Mutex::default);
    let mut hosts = lock(&hosts);
    let began_ms = now_ms();
    hosts.retain(|_, lookups| lock(lookups).is_useful(began_ms));
    let shared = hosts.entry(host.to_owned()).or_default();
    let mut lookups = lock(shared);
    let thread = THREADS.get(|| ());
    // A lookup also starts while addresses are kept, so that its result replaces them.
    if lookups.is_due(began_ms, Arc::strong_count(&thread)) {
        let (host, shared) = (host.to_owned(), Arc::clone(shared));
        // The thread is detached. A runtime's shutdown would wait for a lookup that hangs in its blocking pool.
        let started = spawn_thread("ratelimit-dns", move || {
            let result = (host, 0).to_socket_addrs().map(Iterator::collect);
            lock(&shared).finish(began_ms, result, now_ms());
            drop(thread);
        });
        started.map_err(|_| io::Error::other("cannot start a background thread"))?;
        lookups.in_flight.push(began_ms);
    }
    Ok(lookups.subscribe(began_ms))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The lookups of one host.
#[derive(Default)]
struct Lookups {
    /// When each of them began, in ascending order.
    in_flight: Vec<u64>,
    /// Each with the time at which its lookup began.
    waiters: Vec<(u64, oneshot::Sender<io::Result<Addresses>>)>,
    kept: Addresses,
    kept_until_ms: u64,
}

impl Lookups {
    fn is_useful(&self, now_ms: u64) -> bool {
        !self.in_flight.is_empty() || now_ms < self.kept_until_ms
    }

    /// Returns whether to start another lookup, because those in flight may hang or may have lost a packet. From
    /// `MANY_THREADS` on, the pause grows with the age of the oldest, so that a year adds only about 50 threads per host.
    fn is_due(&self, now_ms: u64, threads: usize) -> bool {
        let (Some(oldest_ms), Some(newest_ms)) = (self.in_flight.first(), self.in_flight.last()) else { return true };
        let mut pause_ms = now_ms.saturating_sub(*oldest_ms) / 4;
        if threads < MANY_THREADS {
            pause_ms = pause_ms.min(SHARED_MS);
        }
        now_ms.saturating_sub(*newest_ms) > pause_ms
    }

    fn subscribe(&mut self, now_ms: u64) -> oneshot::Receiver<io::Result<Addresses>> {
        let (sender, receiver) = oneshot::channel();
        if now_ms < self.kept_until_ms {
            let _ = sender.send(Ok(self.kept.clone()));
        } else if let Some(newest_ms) = self.in_flight.last() {
            self.waiters.retain(|(_, waiter)| !waiter.is_closed());
            self.waiters.push((*newest_ms, sender));
        }
        receiver
    }

    /// Passes a result to its waiters, and keeps its addresses unless a lookup that began later has succeeded first.
    fn finish(&mut self, began_ms: u64, result: io::Result<Addresses>, now_ms: u64) {
        for (_, waiter) in self.waiters.extract_if(.., |(lookup_ms, _)| *lookup_ms == began_ms) {
            // Fails only if the attempt has ended.
            let _ = waiter.send(match &result {
                Ok(addresses) => Ok(addresses.clone()),
                Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
            });
        }
        if !self.in_flight.contains(&began_ms) {
            return;
        }
        let Ok(addresses) = result else {
            // An older lookup may still succeed.
            self.in_flight.retain(|other_ms| *other_ms != began_ms);
            return;
        };
        self.in_flight.retain(|other_ms| *other_ms > began_ms);
        self.kept = addresses;
        self.kept_until_ms = now_ms + (KEPT_PER_LOOKUP * now_ms.saturating_sub(began_ms)).min(MAX_MS);
    }
}

#[cfg(test)]
mod tests {
    use super::{Addresses, Lookups};
    use std::io;

    fn at(last: u8) -> Addresses {
        vec![([127, 0, 0, last], 0).into()]
    }

    fn begun(times_ms: &[u64]) -> Lookups {
        Lookups { in_flight: times_ms.into(), ..Lookups::default() }
    }

    fn kept(lookups: &mut Lookups, now_ms: u64) -> Option<Addresses> {
        lookups.subscribe(now_ms).try_recv().ok()?.ok()
    }

    #[test]
    fn a_slow_result_serves_later_attempts_and_a_fast_one_does_not() {
        for (took_ms, last_use_ms) in [(1, 4), (11_000, 54_999), (3_600_000, 3_659_999)] {
            let mut lookups = begun(&[0]);
            lookups.finish(0, Ok(at(1)), took_ms);
            assert_eq!(kept(&mut lookups, last_use_ms), Some(at(1)));
            assert_eq!(kept(&mut lookups, last_use_ms + 1), None);
            assert!(!lookups.is_useful(last_use_ms + 1));
        }
    }

    #[test]
    fn an_older_lookup_does_not_replace_the_result_of_a_newer_one() {
        let mut lookups = begun(&[0, 1_000]);
        lookups.finish(1_000, Ok(at(2)), 12_000);
        lookups.finish(0, Ok(at(1)), 13_000);
        assert_eq!(kept(&mut lookups, 13_000), Some(at(2)));
    }

    #[test]
    fn an_error_reaches_the_waiters_and_is_not_kept() {
        let mut lookups = begun(&[0]);
        let mut waiter = lookups.subscribe(0);
        lookups.finish(0, Err(io::Error::other("no such name")), 20_000);
        assert_eq!(waiter.try_recv().expect("it has a result").expect_err("it has failed").to_string(), "no such name");
        assert!(!lookups.is_useful(20_000));
    }

    #[test]
    fn a_quick_error_does_not_discard_an_older_lookup() {
        let mut lookups = begun(&[0, 1_000]);
        lookups.finish(1_000, Err(io::Error::other("try again")), 1_001);
        lookups.finish(0, Ok(at(1)), 11_000);
        assert_eq!(kept(&mut lookups, 11_000), Some(at(1)));
    }

    #[test]
    fn a_result_reaches_only_the_attempts_that_wait_for_its_lookup() {
        let mut lookups = Lookups::default();
        let mut waiters = [0, 1_000, 2_000].map(|now_ms| {
            lookups.in_flight.push(now_ms);
            lookups.subscribe(now_ms)
        });
        lookups.finish(1_000, Ok(at(1)), 5_000);
        assert_eq!(waiters.each_mut().map(|waiter| waiter.try_recv().is_ok()), [false, true, false]);
        lookups.finish(0, Ok(at(1)), 6_000);
        assert!(waiters[0].try_recv().is_ok());
    }

    #[test]
    fn while_lookups_hang_each_attempt_starts_one_until_they_are_many() {
        let mut lookups = Lookups::default();
        for now_ms in (0..86_400_000).step_by(500) {
            if lookups.is_due(now_ms, lookups.in_flight.len()) {
                lookups.in_flight.push(now_ms);
            }
            drop(lookups.subscribe(now_ms));
        }
        assert_eq!(lookups.in_flight[400], 400 * 500);
        assert!(lookups.in_flight.last() > Some(&60_000_000));
        assert!(lookups.in_flight.len() < 500 && lookups.waiters.len() == 1);
    }
}
