//! The logins in flight. They outlive the attempts that started them, and the next attempt waits for the same one.
//!
//! A paused PgBouncer queues logins, and does not notice that a client has left. Each abandoned login would keep one of
//! the client slots that the application needs too. The same holds for an abandoned query, which therefore takes the
//! place of a login here.
//!
//! A hung server behind a TCP proxy looks the same, even to TCP keepalive, and only a new connection reaches its
//! successor. So a queued login is replaced too, but rarely.

use super::progress::{Progress, Stage};
use super::target::Target;
use crate::connection::Connection;
use crate::errors::{QUEUED_LOGIN, STARVED};
use crate::local::Local;
use futures_util::future::BoxFuture;
use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::runtime::{self, Handle};
use tokio::sync::oneshot;
use tokio::task::AbortHandle;
use tokio::time::{Instant, timeout};

/// An unanswered login that has been replaced goes on for this long, in case the network is only slow.
const OVERLAP: Duration = Duration::from_secs(10);
/// The longest pause before a login is replaced whose socket has not connected, and so costs the server nothing.
const CONNECTING_PAUSE: Duration = Duration::from_secs(4);
/// The same for one that has connected.
const SILENT_PAUSE: Duration = Duration::from_secs(16);
/// The first pause for one that is most likely queued.
const QUEUED_PAUSE: Duration = Duration::from_secs(60);
/// How that pause grows with each replacement of an answered login, so that five minutes cost one more client slot.
const QUEUED_PAUSE_FACTOR: u32 = 4;
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A socket works only while its runtime runs, so runtimes do not share logins.
#[derive(Default)]
pub(crate) struct PendingLogins(Local<HashMap<(runtime::Id, Target), Arc<Host>>>);

#[derive(Default)]
struct Host {
    /// Held by the attempt that gets the next result.
    turn: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Oldest first.
    logins: Vec<Login>,
    /// The pause before the last login is replaced, unless its stage says otherwise.
    pause: Duration,
    /// When the last login began, even if it has failed since.
    last_start: Option<Instant>,
    recipient: Option<oneshot::Sender<io::Result<Connection>>>,
}

struct Login {
    began: Instant,
    progress: Progress,
    /// The pause before it is replaced, if its host answers.
    queued_pause: Duration,
    task: AbortHandle,
}

impl Login {
    fn is_answered(&self) -> bool {
        self.progress.has_reached(Stage::Answered)
    }
}

impl PendingLogins {
    /// Returns the result of the next login that ends at `target`. Calls `start` if none is in flight there, and to
    /// replace one after a growing pause, which starts at `first_pause` if the host is silent.
    pub(crate) async fn join(
        &self,
        target: Target,
        first_pause: Duration,
        start: impl Fn(Progress) -> BoxFuture<'static, io::Result<Connection>>,
    ) -> io::Result<Connection> {
        let host = self.host(target);
        let _turn = host.turn.lock().await;
        let (recipient, mut result) = oneshot::channel();
        host.state().recipient = Some(recipient);
        loop {
            host.start_if_due(first_pause, &start);
            if let Ok(result) = timeout(CHECK_INTERVAL, &mut result).await {
                return result.map_err(io::Error::other)?;
            }
        }
    }

    /// Counts a connection whose query has been queued since `began` as a login at `target`, until `closed` returns.
    pub(crate) fn hold(&self, target: Target, began: Instant, closed: impl Future<Output = ()> + Send + 'static) {
        let (host, progress) = (self.host(target), Progress::default());
        progress.reach(Stage::Starved);
        let (own_host, own) = (Arc::clone(&host), progress.clone());
        // The task cannot remove its entry before that is added.
        let mut state = host.state();
        let task = tokio::spawn(async move {
            closed.await;
            own_host.state().remove(&own);
        });
        state.logins.push(Login { began, progress, queued_pause: QUEUED_PAUSE, task: task.abort_handle() });
    }

    /// Ends all logins. An attempt that still waits starts a new one.
    pub(crate) fn abort(&self) {
        for host in self.hosts() {
            for login in host.state().logins.drain(..) {
                login.task.abort();
            }
        }
    }

    /// Returns the age of the oldest login whose host has answered, and what it waits for.
    pub(crate) fn busy_for(&self) -> Option<(Duration, &'static str)> {
        self.hosts().iter().filter_map(|host| host.state().busy_for()).max()
    }

    fn host(&self, target: Target) -> Arc<Host> {
        self.0.with(|hosts| {
            hosts.retain(|_, host| Arc::strong_count(host) > 1);
            Arc::clone(hosts.entry((Handle::current().id(), target)).or_default())
        })
    }

    fn hosts(&self) -> Vec<Arc<Host>> {
        let runtime = Handle::current().id();
        self.0.with(|all| all.iter().filter(|((id, _), _)| *id == runtime).map(|(_, host)| Arc::clone(host)).collect())
    }
}

impl Host {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn start_if_due(
        self: &Arc<Host>,
        first_pause: Duration,
        start: impl Fn(Progress) -> BoxFuture<'static, io::Result<Connection>>,
    ) {
        let mut state = self.state();
        if state.recipient.is_none() || !state.is_due(first_pause) {
            return;
        }
        state.pause =
            if state.logins.is_empty() { first_pause } else { state.pause.saturating_mul(2).max(first_pause) };
        let expired_pause =
            state.logins.iter().filter(|login| login.is_answered()).map(|login| login.queued_pause).max();
        let queued_pause = expired_pause.map_or(QUEUED_PAUSE, |pause| pause.saturating_mul(QUEUED_PAUSE_FACTOR));
        let replaces_answered = expired_pause.is_some();
        let progress = Progress::default();
        // The host stays busy while the new login finds that out for itself.
        let keeps_last = state.busy_for().is_some();
        let last = state.logins.pop_if(|_| keeps_last);
        for old in state.logins.extract_if(.., |login| !login.is_answered() && login.began.elapsed() >= OVERLAP) {
            old.task.abort();
        }
        state.logins.extend(last);
        let (host, own, login) = (Arc::clone(self), progress.clone(), start(progress.clone()));
        let task = tokio::spawn(async move {
            match login.await {
                Ok(connection) if replaces_answered => host.deliver_if_valid(&own, connection).await,
                result => host.deliver(&own, result),
            }
        });
        let began = Instant::now();
        state.last_start = Some(began);
        state.logins.push(Login { began, progress, queued_pause, task: task.abort_handle() });
    }

    /// A paused pooler may accept every login, so only a query shows that the pauses can start over.
    async fn deliver_if_valid(&self, progress: &Progress, connection: Connection) {
        progress.reach(Stage::Starved);
        // A login that overlaps this one would queue a query too.
        for other in self.state().logins.extract_if(.., |login| !login.progress.has_reached(Stage::Starved)) {
            other.task.abort();
        }
        match connection.validate().await {
            Some(connection) => self.deliver(progress, Ok(connection)),
            None => self.state().remove(progress),
        }
    }

    /// Hands a login's result to the attempt that waits, and ends the other logins.
    fn deliver(&self, progress: &Progress, result: io::Result<Connection>) {
        let mut state = self.state();
        state.remove(progress);
        if result.is_err() && state.busy_for().is_some() {
            return;
        }
        for other in state.logins.drain(..) {
            other.task.abort();
        }
        let unclaimed = match state.recipient.take() {
            Some(recipient) => recipient.send(result).err(),
            None => Some(result),
        };
        if let Some(Ok(connection)) = unclaimed {
            tokio::spawn(connection.close());
        }
    }
}

impl State {
    fn remove(&mut self, progress: &Progress) {
        self.logins.retain(|login| !login.progress.is_same_login(progress));
    }

    fn is_due(&self, first_pause: Duration) -> bool {
        let Some(last) = self.logins.last() else { return true };
        if self.last_start.is_some_and(|began| began.elapsed() < first_pause) {
            return false;
        }
        if self.logins.iter().any(|login| login.is_answered() && login.began.elapsed() < login.queued_pause) {
            return false;
        }
        let pause = if last.progress.has_reached(Stage::HostAnswered) {
            last.queued_pause
        } else if last.progress.has_reached(Stage::Connected) {
            self.pause.min(SILENT_PAUSE)
        } else {
            self.pause.min(CONNECTING_PAUSE)
        };
        last.began.elapsed() >= pause.max(first_pause)
    }

    fn busy_for(&self) -> Option<(Duration, &'static str)> {
        let oldest = self.logins.iter().find(|login| login.progress.has_reached(Stage::HostAnswered))?;
        let cause = if oldest.progress.has_reached(Stage::Starved) { STARVED } else { QUEUED_LOGIN };
        Some((oldest.began.elapsed(), cause))
    }
}
