//! The meaning of a timeout, which happens when a caller's timer fires before the store's reply.
//!
//! A request has two limits. The *deadline* is how long a healthy store may take. The caller's *timeout* is how long
//! that caller will wait, which can be shorter or longer.

/// How long a background task waits for a reply whose caller has left. A later reply is lost, so this also bounds how
/// long anything is sent, held or awaited for the sake of such a reply.
pub(super) const LATE_MS: u64 = 10_000;
pub(super) const TIMED_OUT: &str = "no answer before the timeout";

/// What is known when the deadline or the caller's timeout has passed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timeout {
    /// The user's function runs on the caller's thread, and has not been called yet.
    pub(super) needs_caller: bool,
    /// The store has replied, but the request was repeated because other processes changed the key.
    pub(super) is_contended: bool,
    /// If false, only the caller's timeout has passed.
    pub(super) is_past_deadline: bool,
    /// A working store would be silent too: its late replies are lost, or the request still waits for a thread.
    pub(super) lacks_evidence: bool,
    /// A result is likely to arrive after the deadline.
    pub(super) expects_reply: bool,
    /// The caller's timeout has not passed, and `close` has not cancelled the call.
    pub(super) caller_can_wait: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Meaning {
    /// The store has not had its chance. The caller runs the function, and gets its result.
    NotStarted,
    /// The request fails, and shows that the store works.
    Contended,
    /// The request fails, and shows nothing about the store.
    CallerOutOfTime,
    /// The request fails. The store counts as slow, so the circuit breaker stays closed.
    PresumedSlow,
    /// The circuit breaker decides from all requests whether the store is busy or has failed. The request fails, unless
    /// the store is busy and it `waits_if_busy`.
    MissedDeadline { waits_if_busy: bool },
}

impl Timeout {
    pub(super) fn meaning(self) -> Meaning {
        if self.needs_caller {
            Meaning::NotStarted
        } else if self.is_contended {
            Meaning::Contended
        } else if !self.is_past_deadline {
            Meaning::CallerOutOfTime
        } else if self.lacks_evidence {
            Meaning::PresumedSlow
        } else {
            Meaning::MissedDeadline { waits_if_busy: self.expects_reply && self.caller_can_wait }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Meaning::{CallerOutOfTime, Contended, MissedDeadline, NotStarted, PresumedSlow};
    use super::Timeout;

    /// A check on a connection to Redis, at its deadline.
    const CHECK: Timeout = Timeout {
        needs_caller: false,
        is_contended: false,
        is_past_deadline: true,
        lacks_evidence: false,
        expects_reply: true,
        caller_can_wait: false,
    };
    const LONG_WAIT: Timeout = Timeout { caller_can_wait: true, ..CHECK };
    const SHORT_WAIT: Timeout = Timeout { is_past_deadline: false, ..CHECK };

    #[test]
    fn each_timeout_has_its_meaning() {
        let table = [
            (CHECK, MissedDeadline { waits_if_busy: false }),
            (LONG_WAIT, MissedDeadline { waits_if_busy: true }),
            (Timeout { expects_reply: false, ..LONG_WAIT }, MissedDeadline { waits_if_busy: false }),
            (SHORT_WAIT, CallerOutOfTime),
            // An edge worker without `waitUntil`.
            (Timeout { lacks_evidence: true, ..CHECK }, PresumedSlow),
            (Timeout { lacks_evidence: true, ..LONG_WAIT }, PresumedSlow),
            (Timeout { lacks_evidence: true, ..SHORT_WAIT }, CallerOutOfTime),
            // A hot key in the swap store.
            (Timeout { is_contended: true, ..CHECK }, Contended),
            (Timeout { is_contended: true, ..LONG_WAIT }, Contended),
            (Timeout { is_contended: true, ..SHORT_WAIT }, Contended),
            (Timeout { is_contended: true, lacks_evidence: true, ..CHECK }, Contended),
            // A blocking function, whose caller was stalled.
            (Timeout { needs_caller: true, lacks_evidence: true, ..CHECK }, NotStarted),
            (Timeout { needs_caller: true, ..SHORT_WAIT }, NotStarted),
            (Timeout { needs_caller: true, is_contended: true, ..CHECK }, NotStarted),
        ];
        for (timeout, meaning) in table {
            assert_eq!(timeout.meaning(), meaning, "{timeout:?}");
        }
    }
}
