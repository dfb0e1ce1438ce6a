//! A connection that has logged in, and runs statements.

use crate::cancel::{cancel, process_id};
use crate::connect::route::Route;
use crate::connect::stream::Stream;
use crate::connect::target::Target;
use crate::message::{Message, Prepared};
use crate::row::{Row, last_row};
use crate::url::Url;
use crate::wire::{Request, Response, Wire};
use ratelimit_shared::net::{LastUse, within};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use std::{io, mem};
use tokio::time::timeout;
use tokio_postgres::CancelToken;

const CANCEL_WAIT: Duration = Duration::from_secs(5);
const VALIDATION_WAIT: Duration = Duration::from_secs(10);

pub(crate) struct Connection {
    /// `None` once the connection is lost.
    wire: Option<Wire>,
    prepared: Prepared,
    /// Whether the server's startup parameters say that it accepts writes. PostgreSQL 13 does not send them.
    pub(crate) claims_writable: bool,
    /// Whether a batch has found that the server runs on Linux. If a pooler outdates this, the server only logs more.
    pub(crate) is_known_linux: bool,
    /// Whether a batch has lately read which database this is. A pooler can change that.
    pub(crate) is_identified: bool,
    /// Whether no pooler or proxy is between it and its session. `None` until that is probed.
    pub(crate) is_direct: Option<bool>,
    /// The address of this end, if it uses TCP.
    pub(crate) local_address: Option<SocketAddr>,
    /// The index of its server in the URL.
    pub(crate) server: usize,
    /// Where it has logged in.
    pub(crate) target: Option<Target>,
    pub(crate) last_use: LastUse,
    route: Route,
    cancel_token: CancelToken,
    /// Whether a statement has no reply yet. It stays set if the query's future is dropped.
    is_in_flight: bool,
    /// Whether the server ends that statement by itself. A cancel request would only take a slot of a pooler.
    times_out: bool,
}

impl Connection {
    pub(crate) fn new(stream: Stream, route: Route, cancel_token: CancelToken, claims_writable: bool) -> Connection {
        Connection {
            local_address: stream.local_address,
            wire: Some(Wire::new(stream)),
            prepared: Prepared::default(),
            claims_writable,
            is_known_linux: false,
            is_identified: false,
            is_direct: None,
            server: 0,
            target: None,
            last_use: LastUse::now(),
            route,
            cancel_token,
            is_in_flight: false,
            times_out: false,
        }
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        matches!(self.route, Route::Tls(..))
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.wire.is_none()
    }

    /// Returns the process ID that the server has sent at the login.
    pub(crate) async fn login_pid(&mut self) -> io::Result<u32> {
        process_id(&self.cancel_token).await
    }

    /// Runs statements in one round trip, and returns the rows of each `SELECT`. An error rolls back.
    pub(crate) async fn run(&mut self, message: &Message) -> io::Result<Vec<Vec<Row>>> {
        let request = self.prepared.encode(message)?;
        self.times_out = message.times_out;
        let response = self.exchange(request).await?;
        self.prepared.confirm(response.parsed);
        let Some(error) = response.error else { return Ok(response.sets) };
        if !self.exchange(Request::query("ROLLBACK")?).await.is_ok_and(|response| response.error.is_none()) {
            self.wire = None;
        }
        Err(error)
    }

    /// Like [`run`](Connection::run), for statements that are not prepared.
    pub(crate) async fn query(&mut self, sql: &str) -> io::Result<Vec<Vec<Row>>> {
        let mut message = Message::new(false);
        message.push_once(sql.into());
        self.run(&message).await
    }

    /// Returns the last row of the last `SELECT`.
    pub(crate) async fn row(&mut self, sql: &str) -> io::Result<Row> {
        last_row(&mut self.query(sql).await?)
    }

    async fn exchange(&mut self, request: Request) -> io::Result<Response> {
        // The reply to an abandoned request would pass for that of this one.
        if self.is_in_flight {
            self.wire = None;
        }
        let wire = self.wire.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        self.is_in_flight = true;
        self.last_use = LastUse::now();
        let response = wire.exchange(request).await;
        self.is_in_flight = false;
        if response.is_err() {
            self.wire = None;
        }
        response
    }

    /// Cancels the statement that was abandoned, if there is one. The connection must not be used afterwards.
    pub(crate) async fn cancel(&mut self, url: &Arc<Url>) {
        if !mem::take(&mut self.is_in_flight) {
            return;
        }
        if !self.times_out {
            let (token, route, url) = (self.cancel_token.clone(), self.route.clone(), Arc::clone(url));
            // It outlives the wait: PgBouncer 1.18 crashes if the sender leaves before the request is passed on.
            let request = tokio::spawn(async move { cancel(token, &route, &url.security).await });
            let _ = timeout(CANCEL_WAIT, request).await;
        }
        self.wire = None;
    }

    /// Cancels and closes, and returns only once the other side has closed too, or TCP keepalive has failed.
    ///
    /// A pooler reads nothing from a client that it has queued, so this lasts as long as the client's slot is taken. If
    /// it has passed the query on to a server that hangs, it closes at once.
    pub(crate) async fn close_and_wait(mut self, url: Arc<Url>) {
        let Some(wire) = self.wire.take() else { return };
        self.cancel(&url).await;
        let _ = wire.terminate_and_wait().await;
    }

    /// Returns the connection if its server runs a trivial query in time. Otherwise it ends like
    /// [`close_and_wait`](Connection::close_and_wait), without a cancel request: that query waits for no lock.
    pub(crate) async fn validate(mut self) -> Option<Connection> {
        if let Ok(Ok(_)) = timeout(VALIDATION_WAIT, self.query("SELECT 1")).await {
            return Some(self);
        }
        if let Some(wire) = self.wire {
            let _ = wire.terminate_and_wait().await;
        }
        None
    }

    pub(crate) async fn close(self) {
        if let Some(wire) = self.wire {
            let _ = within(100, wire.terminate()).await;
        }
    }
}
