//! Detects outliers: requests dated far ahead of their neighbours, as after a clock error.
//!
//! The limiter's time is monotonic, so one request dated a year ahead would put all later requests into one window.

/// How many requests after one are compared with it.
pub(crate) const NEIGHBOURS: usize = 15;
/// The outlier threshold. Requests are logged on completion, so smaller differences are normal.
const FAR_MS: u64 = 30 * 60 * 1000;

/// Looks at the requests of one log, in their order.
#[derive(Debug, Default)]
pub(crate) struct Neighbours {
    /// The latest time up to now, without requests that are far ahead.
    latest_ms: Option<u64>,
}

impl Neighbours {
    /// Returns whether a request is an outlier: most of the following requests are much earlier, which is not the case
    /// after an idle period. `after_ms` returns the times of up to [`NEIGHBOURS`] following requests.
    pub(crate) fn is_far_ahead<T: Iterator<Item = u64>>(&mut self, time_ms: u64, after_ms: impl FnOnce() -> T) -> bool {
        if self.latest_ms.is_some_and(|latest_ms| time_ms <= latest_ms.saturating_add(FAR_MS)) {
            self.latest_ms = self.latest_ms.max(Some(time_ms));
            return false;
        }
        let (mut after, mut lower) = (0, Vec::new());
        for other_ms in after_ms() {
            after += 1;
            lower.extend((other_ms.saturating_add(FAR_MS) < time_ms).then_some(other_ms));
        }
        let is_far_ahead =
            !lower.is_empty() && lower.len() * 2 >= after && (self.latest_ms.is_some() || apart(time_ms, &lower));
        if !is_far_ahead {
            self.latest_ms = self.latest_ms.max(Some(time_ms));
        }
        is_far_ahead
    }
}

/// Returns whether the first request of a log is further from the others than these are from each other. In a log that
/// begins with the newest request it is not.
fn apart(time_ms: u64, others_ms: &[u64]) -> bool {
    let (first, last) = (others_ms.iter().min(), others_ms.iter().max());
    first.zip(last).is_some_and(|(first, last)| others_ms.len() > 2 && time_ms - last > last - first)
}

/// Returns whether requests run backwards or jump far back even without those at the indexes `far_ahead`. Then the log
/// has another order than that of time, and being ahead is no sign of a wrong clock.
pub(crate) fn are_unsorted(times_ms: impl Iterator<Item = u64>, far_ahead: &[usize]) -> bool {
    let others = times_ms.enumerate().filter(|(at, _)| far_ahead.binary_search(at).is_err());
    let others_ms: Vec<u64> = others.map(|(_, time_ms)| time_ms).collect();
    others_ms.first() > others_ms.last()
        || others_ms.array_windows().any(|&[earlier_ms, later_ms]| earlier_ms > later_ms + FAR_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 60;

    /// Returns the indexes of the requests that are far ahead. Times are in minutes.
    fn far_ahead(minutes: &[u64]) -> Vec<usize> {
        let mut neighbours = Neighbours::default();
        let time = |at: usize| minutes[at] * 60_000;
        let after = |at: usize| (at + 1..minutes.len().min(at + 1 + NEIGHBOURS)).map(time);
        (0..minutes.len()).filter(|&at| neighbours.is_far_ahead(time(at), || after(at))).collect()
    }

    #[test]
    fn requests_far_ahead_of_their_neighbours_are_found() {
        let year = 365 * 24 * HOUR;
        assert_eq!(far_ahead(&[1, 2, year, 3, 4]), [2]);
        assert_eq!(far_ahead(&[1, 2, year, year + 1, 3, 4, year, 5]), [2, 3, 6]);
        assert_eq!(far_ahead(&[year, 1, 2, 3, 4]), [0], "at the start of the log");
        let every_other: Vec<u64> = (0..101).map(|at| if at % 2 == 0 { at } else { year + at }).collect();
        assert_eq!(far_ahead(&every_other), (0..50).map(|at| at * 2 + 1).collect::<Vec<_>>());
    }

    #[test]
    fn quiet_times_and_late_requests_are_normal() {
        let day = 24 * HOUR;
        assert_eq!(far_ahead(&[1, 2, day, day + 1, day + 2]), [0; 0], "a quiet day");
        assert_eq!(far_ahead(&[day, day + 1, 2, day + 2, 3, day + 3]), [0; 0], "long requests that ended late");
        assert_eq!(far_ahead(&[1, 2, 20, 3, 4]), [0; 0], "not far");
        assert_eq!(far_ahead(&[1, 2, day]), [0; 0], "the last request");
        let newest_first: Vec<u64> = (0..100).map(|at| (100 - at) * 2 * HOUR).collect();
        assert_eq!(far_ahead(&newest_first), [0; 0], "the newest first");
    }
}
