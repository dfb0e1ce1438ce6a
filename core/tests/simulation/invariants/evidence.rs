//! What a process could know about the server of a key. Several invariants depend on it.

use crate::history::{CallRecord, Freeze, History, NEVER, Request, Slot, Stamp};
use crate::scenario::{Fault, Part, StoreKind};
use ratelimit_core::driver::{Failure, Operation};

/// The requests that share a circuit breaker with a slot.
pub(super) struct Evidence<'a> {
    history: &'a History<'a>,
    slot: Slot,
    pub(super) requests: Vec<&'a Request>,
    /// When one of them ended at its deadline after a lost swap.
    contended: Vec<Stamp>,
}

impl<'a> Evidence<'a> {
    pub(super) fn new(history: &'a History<'a>, slot: Slot) -> Evidence<'a> {
        let scenario = history.scenario;
        let shard = scenario.shard(Some(slot.key));
        let is_related = |request: &&Request| {
            if request.process != slot.process {
                return false;
            }
            let is_same_shard = scenario.shard(request.key) == shard;
            let is_clear = matches!(request.operation, Operation::Clear);
            match scenario.store {
                StoreKind::Connections => is_same_shard,
                StoreKind::Objects => {
                    request.limit == slot.limit && is_same_shard && (!is_clear || scenario.shards == 1)
                }
                _ => request.limit == slot.limit,
            }
        };
        let requests: Vec<_> = history.requests.iter().filter(is_related).collect();
        let contended = match scenario.store {
            StoreKind::Swap => requests.iter().map(|it| it.contended).filter(|at| *at != NEVER).collect(),
            _ => Vec::new(),
        };
        Evidence { history, slot, requests, contended }
    }

    fn has_connections(&self) -> bool {
        self.history.scenario.store == StoreKind::Connections
    }

    /// Connections see a reply when it arrives. Otherwise the driver learns of it when it reads it.
    pub(super) fn seen(&self, request: &Request) -> Stamp {
        if self.has_connections() { request.arrived } else { request.read }
    }

    pub(super) fn is_error(&self, request: &Request) -> bool {
        match (&request.result, self.history.scenario.store) {
            (Some(Err(Failure::Error(_))), _) | (Some(Err(_)), StoreKind::Function) => true,
            (Some(Err(failure)), StoreKind::File) => !failure.is_busy(),
            _ => false,
        }
    }

    /// Returns when the server last showed that it works.
    pub(super) fn alive(&self, before: Stamp) -> Stamp {
        let replies =
            self.requests.iter().filter(|it| it.is_answered && (self.has_connections() || !self.is_error(it)));
        // A lost swap is a reply too.
        let times = replies.map(|it| self.seen(it)).chain(self.contended.iter().copied());
        times.filter(|at| *at < before).max().unwrap_or(Stamp { ms: 0, order: 0 })
    }

    /// Returns when each failure between two times was seen. Requests that were in flight together count once; a
    /// connection does that by itself.
    pub(super) fn failures(&self, after: Stamp, before: Stamp, counts: impl Fn(&Request) -> bool) -> Vec<Stamp> {
        let is_new =
            |it: &&&Request| self.is_error(it) && counts(it) && after < self.seen(it) && self.seen(it) < before;
        let mut errors: Vec<_> = self.requests.iter().filter(is_new).collect();
        errors.sort_by_key(|request| self.seen(request));
        let mut failures = Vec::new();
        for request in errors {
            if self.has_connections() || Some(&request.sent) > failures.last() {
                failures.push(self.seen(request));
            }
        }
        failures
    }

    /// Returns whether callers have read two errors after their deadlines between two times, as with a blocking client.
    pub(super) fn has_late_errors(&self, after: Stamp, before: Stamp) -> bool {
        let is_overdue = |request: &Request| {
            let mut parts = self.history.calls[request.call].action.parts.iter();
            parts
                .any(|part| request.read.ms >= request.sent.ms + self.history.scenario.options(part.handle).deadline_ms)
        };
        let errors = self.requests.iter().filter(|it| self.is_error(it) && !it.is_late);
        let late = errors.filter(|it| (after..before).contains(&it.read) && is_overdue(it));
        !self.has_connections() && late.count() >= 2
    }

    /// Returns whether the process had evidence of a failed server at some point of the call.
    pub(super) fn has_failed(&self, call: &CallRecord, part: Part) -> bool {
        let scenario = self.history.scenario;
        if self.history.own_requests(call, self.slot).any(|it| it.read <= call.ended && self.is_error(it)) {
            return true;
        }
        let deadline_ms = scenario.handles[part.handle].options.deadline_ms;
        let replies = self.requests.iter().map(|request| self.seen(request)).chain(self.contended.iter().copied());
        replies.filter(|at| (call.started..call.ended).contains(at)).chain([call.ended]).any(|now| {
            let alive = self.alive(now);
            let since: Vec<_> = self.requests.iter().filter(|it| it.sent < now && self.seen(it) > alive).collect();
            let is_silent = since.iter().any(|request| request.sent.ms.max(alive.ms) + deadline_ms <= now.ms);
            // Each `ready` makes up a key of its own.
            let name = |request: &Request| request.key.ok_or(request.call);
            // With unknown shards, the failure of other keys proves nothing right after a reply.
            let is_about_key = !scenario.store.has_unknown_shards()
                || since.iter().any(|request| request.key == Some(self.slot.key))
                || (since.iter().any(|request| name(request) != name(since[0])) && now.ms >= alive.ms + 1_000);
            let has_timed_out = is_silent && !scenario.loses_late_replies;
            (has_timed_out || self.failures(alive, now, |_| true).len() >= 5 || self.has_late_errors(alive, now))
                && is_about_key
        })
    }

    /// Returns whether something other than a dead server can explain why a request had no reply by its deadline.
    pub(super) fn may_be_busy(&self, call: &CallRecord, request: &Request) -> bool {
        let was_slow = |it: &&Request| it.is_answered && it.read < call.ended && it.read.ms >= it.sent.ms + 100;
        self.history.scenario.loses_late_replies
            || call.paused_ms > 0
            || self.alive(call.ended).ms >= request.sent.ms
            || self.has_election(request.sent.ms, call.ended.ms)
            || self.requests.iter().any(was_slow)
    }

    /// Returns whether a check may be shed: eight replies were late, the last within 30 deadlines, and a request has none yet.
    pub(super) fn may_be_overloaded(&self, call: &CallRecord) -> bool {
        let deadlines_ms = |request: &Request| {
            let parts = self.history.calls[request.call].action.parts.iter();
            parts.map(|part| self.history.scenario.handles[part.handle].options.deadline_ms)
        };
        let has_reply = |it: &Request, by: Stamp| it.read < by && matches!(it.result, Some(Ok(_)));
        let is_late =
            |it: &&&Request| has_reply(it, call.ended) && deadlines_ms(it).any(|ms| it.read.ms >= it.sent.ms + ms);
        let late = || self.requests.iter().filter(is_late);
        late().count() >= 8
            && late().any(|it| deadlines_ms(it).any(|ms| call.started.ms < it.read.ms + 30 * ms))
            && self.requests.iter().any(|it| it.sent < call.ended && !has_reply(it, call.started))
    }

    /// Returns whether the process was frozen for over two seconds in all, since it last saw a reply or a fresh error.
    pub(super) fn may_be_stale(&self, call: &CallRecord) -> bool {
        let is_own = |it: &&Freeze| it.process == self.slot.process && it.until < call.started;
        let freezes = || self.history.freezes.iter().filter(is_own);
        let is_fresh_error = |it: &&&Request| {
            let was_frozen = freezes().any(|freeze| (it.sent..it.read).contains(&freeze.until));
            self.is_error(it) && it.read < call.started && !it.is_late && !was_frozen
        };
        let errors = self.requests.iter().filter(is_fresh_error).map(|it| it.read);
        let since = errors.fold(self.alive(call.started), Stamp::max);
        // The driver notices a freeze within the millisecond of the thaw.
        let frozen_ms: u64 = freezes().filter(|it| it.until.ms >= since.ms).map(|it| it.until.ms - it.from.ms).sum();
        self.has_connections()
            && (frozen_ms > 2_000
                || self.has_failed_behind_first_reply(call)
                || self.has_failed_after_long_silence(call)
                || self.has_paused_after_failure(call))
    }

    /// Returns whether a connection was lost just after the last reply, and no call has failed since. That looks like a
    /// thaw if the reply was the first for two seconds, or if losses have followed such a reply less than 500 ms apart.
    fn has_failed_behind_first_reply(&self, call: &CallRecord) -> bool {
        let alive = self.alive(call.started);
        let errors = || self.requests.iter().filter(|it| self.is_error(it));
        let mut losses: Vec<_> = errors().map(|it| it.arrived).filter(|at| *at < call.started).collect();
        losses.sort();
        let Some(&lost) = losses.iter().find(|at| alive < **at && at.ms < alive.ms + 250) else { return false };
        let leads_to_loss = |reply: Stamp| {
            let later = losses.iter().filter(|at| (reply..=lost).contains(at));
            later.fold(reply, |last, at| if at.ms < last.ms + 500 { *at } else { last }) == lost
        };
        let mut replies = self.requests.iter().filter(|it| it.is_answered && it.arrived <= alive).map(|it| it.arrived);
        replies.any(|reply| self.alive(reply).ms + 2_000 < reply.ms && leads_to_loss(reply))
            && !errors().any(|it| it.sent > lost && it.read < call.started && !it.is_late)
    }

    /// Returns whether a connection was lost in a pause of two seconds between requests, which looks like a freeze, and
    /// no later request has failed.
    fn has_paused_after_failure(&self, call: &CallRecord) -> bool {
        let alive = self.alive(call.started);
        let errors = || self.requests.iter().filter(|it| self.is_error(it));
        self.requests.windows(2).any(|pair| {
            let (last, next) = (pair[0].sent, pair[1].sent);
            next.ms > last.ms + 2_000
                && next < call.started
                && errors().any(|lost| (last.max(alive)..next).contains(&lost.arrived))
                && !errors().any(|it| it.sent >= next && it.read < call.started && !it.is_late)
        })
    }

    /// Returns whether a connection was lost after two silent seconds, which looks like a thaw, and no call has failed since.
    fn has_failed_after_long_silence(&self, call: &CallRecord) -> bool {
        let alive = self.alive(call.started);
        let errors = || self.requests.iter().filter(|it| self.is_error(it));
        errors().filter(|lost| (alive..call.started).contains(&lost.arrived)).any(|lost| {
            let is_old = |it: &&Request| it.sent.ms + 2_000 < lost.arrived.ms && it.arrived > alive;
            let is_later = |it: &&Request| it.sent > lost.arrived && it.read < call.started && !it.is_late;
            self.requests.iter().any(is_old) && !errors().any(is_later)
        })
    }

    pub(super) fn has_election(&self, from_ms: u64, until_ms: u64) -> bool {
        let scenario = self.history.scenario;
        let elections = scenario.outages.iter().filter(|it| it.fault == Fault::Election);
        elections
            .filter(|it| it.shard == scenario.shard(Some(self.slot.key)))
            .any(|it| it.from_ms <= until_ms && from_ms <= it.until_ms)
    }

    /// Returns whether the driver has certainly counted a request as a failure.
    pub(super) fn is_counted(&self, request: &Request) -> bool {
        if self.has_connections() {
            return !request.is_answered;
        }
        let overlaps =
            |other: &&Request| self.is_error(other) && request.sent < other.read && other.read < request.read;
        !request.is_late && request.read != NEVER && !self.requests.iter().any(overlaps)
    }
}
