//! A reorder buffer that holds requests until no earlier one is expected, then releases them in time order.

use crate::replay::deciding::batch::Place;
use std::collections::VecDeque;

/// How far out of order a request can be and still be sorted correctly.
pub(crate) const WINDOW_MS: u64 = 5 * 60 * 1000;
/// The minimum number of requests to collect between releases.
const STEP: usize = 16_384;
/// The cap on buffered requests while they are all in order, however busy the log is.
const MAX_IN_ORDER: usize = 250_000;

/// The order in which requests are decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Order {
    /// By time, for lines that are up to five minutes out of order or have the newest first
    Time,
    /// By time, for lines in any order; holds all requests in memory
    Sort,
    /// As the lines stand in each file
    File,
}

/// A buffered request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Held {
    pub(crate) identity: usize,
    pub(crate) time_ms: u64,
    pub(crate) cost: u32,
    pub(crate) place: Place,
}

/// The reorder buffer. Requests with equal times keep their order.
#[derive(Debug)]
pub(crate) struct Queue {
    order: Order,
    /// Requests that came in order. Most do, and need no sorting.
    in_order: VecDeque<Held>,
    /// Requests that came after a later one.
    late: VecDeque<Held>,
    latest_ms: u64,
    /// The time of the request that came last.
    last_ms: u64,
    /// The number of requests added since the last release.
    fresh: usize,
}

impl Queue {
    pub(crate) fn new(order: Order) -> Queue {
        Queue { order, in_order: VecDeque::new(), late: VecDeque::new(), latest_ms: 0, last_ms: 0, fresh: 0 }
    }

    pub(crate) fn push(&mut self, request: Held) {
        self.fresh += 1;
        self.last_ms = request.time_ms;
        if request.time_ms >= self.latest_ms || self.order == Order::File {
            self.latest_ms = request.time_ms;
            self.in_order.push_back(request);
        } else {
            self.late.push_back(request);
        }
    }

    /// Removes the requests that are due, or all of them if the logs have `ended`.
    pub(crate) fn due(&mut self, ended: bool) -> impl Iterator<Item = Held> {
        // Steps grow with the requests to sort, so that each is sorted only a few times.
        let before_ms = if ended || self.order == Order::File {
            u64::MAX
        } else if self.order == Order::Time && self.fresh >= STEP.max(self.late.len() / 2) {
            // Counted from the last request, not from the latest: while a log runs backwards, all of it is held.
            self.last_ms.saturating_sub(WINDOW_MS)
        } else {
            0
        };
        if before_ms > 0 {
            self.fresh = 0;
            self.late.make_contiguous().sort_by_key(|request| request.time_ms);
        }
        std::iter::from_fn(move || {
            if self.in_order.len() > MAX_IN_ORDER && self.late.is_empty() && self.order == Order::Time {
                return self.in_order.pop_front();
            }
            let first_ms = |requests: &VecDeque<Held>| requests.front().map_or(u64::MAX, |request| request.time_ms);
            let next =
                if first_ms(&self.late) < first_ms(&self.in_order) { &mut self.late } else { &mut self.in_order };
            if first_ms(next) < before_ms { next.pop_front() } else { None }
        })
    }
}

/// Counts requests that are earlier than one before them.
#[derive(Debug, Default)]
pub(crate) struct Disorder {
    latest_ms: u64,
    pub(crate) requests: u64,
    /// The greatest difference.
    pub(crate) most_ms: u64,
}

impl Disorder {
    pub(crate) fn count(&mut self, time_ms: u64) {
        self.latest_ms = self.latest_ms.max(time_ms);
        self.requests += u64::from(time_ms < self.latest_ms);
        self.most_ms = self.most_ms.max(self.latest_ms - time_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks that requests with these times come out as from a stable sort. Returns the most that were held.
    fn most_held(order: Order, times: impl Iterator<Item = u64>) -> usize {
        let mut given: Vec<(u64, u64)> = times.zip(1..).collect();
        let (mut queue, mut out, mut most) = (Queue::new(order), Vec::new(), 0);
        for (at, &(time_ms, line)) in given.iter().enumerate() {
            queue.push(Held { identity: 0, time_ms, cost: 1, place: Place { log: 0, line } });
            most = most.max(at + 1 - out.len());
            out.extend(queue.due(at + 1 == given.len()).map(|request| (request.time_ms, request.place.line)));
        }
        given.sort_unstable();
        assert!(out == given, "the requests are not sorted");
        most
    }

    #[test]
    fn disorder_of_five_minutes_is_sorted_in_bounded_memory() {
        let times = (0..100_000).zip([0, 300, 7, 299, 150].iter().cycle()).map(|(at, ahead)| (at / 10 + ahead) * 1000);
        assert!(most_held(Order::Time, times) <= STEP + 6010);
    }

    #[test]
    fn a_long_log_with_the_newest_first_is_sorted() {
        most_held(Order::Time, (0..50_000).rev().map(|at| (at + at % 3 * 100) * 1000));
    }

    #[test]
    fn sort_takes_any_order() {
        most_held(Order::Sort, (0..50_000).map(|at| at % 20_000 * 1000));
    }
}
