//! Connects, logs in, and runs simple queries.
//!
//! tokio-postgres does not open the socket: its name lookup can panic, and its socket could get descriptor 0, 1 or 2.

use crate::cancel::{Route, cancel};
use crate::errors::{code, convert, duplicate, is_exhausted, read_only, rejects_credentials};
use crate::history::History;
use crate::logins::Rejection;
use crate::parameters::Reading;
use crate::readings;
use crate::sql::READ_ONLY_STATE;
use crate::stream::{Negotiated, Stream};
use crate::url::{Server, Url};
use futures_util::future::{BoxFuture, Either, FutureExt, select};
use ratelimit_shared::hex;
use ratelimit_shared::net::{connect_tcp, first_success, resolve, within};
use std::borrow::Cow;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use std::{io, mem};
use tokio::time::timeout;
use tokio_postgres::{Client, SimpleQueryMessage, SimpleQueryRow};

const CANCEL_MS: u64 = 5_000;
/// The Unix time of 2000-01-01, from which PostgreSQL counts.
const EPOCH_MS: u64 = 946_684_800_000;
/// After this time, the query whether a server accepts writes counts as queued by a full pooler.
const QUEUED: Duration = Duration::from_millis(400);

pub(crate) struct Connection {
    client: Client,
    /// Does the I/O while it is polled. `None` once the connection is lost.
    driver: Option<BoxFuture<'static, Result<(), tokio_postgres::Error>>>,
    pub(crate) is_encrypted: bool,
    /// Whether the server's startup parameters say that it accepts writes. PostgreSQL 13 does not send them.
    claims_writable: bool,
    /// Whether a batch has found that the server runs on Linux. If a pooler outdates this, the server only logs more.
    pub(crate) is_known_linux: bool,
    /// The index of its server in the URL.
    pub(crate) server: usize,
    route: Route,
    /// Whether a statement has no reply yet. It stays set if the query's future is dropped.
    is_in_flight: bool,
}

/// What shows that one of several servers accepts writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Proof {
    /// Its startup parameters, or else as with `QueryUnlessQueued`. A pooler repeats the old ones after a switchover.
    Claim,
    /// A query. A server that does not run it in time is accepted too, because each batch checks again.
    QueryUnlessQueued,
    Query,
}

/// Returns the first connection to any server, starting at the index `first`. Of several servers, it must be one that
/// accepts writes. Overlapping attempts share `logins`, which starts at 0.
pub(crate) async fn open(
    url: &Url,
    history: &History,
    logins: &AtomicU32,
    first: usize,
    proof: Proof,
) -> io::Result<Connection> {
    let paused = &history.logins.paused();
    let open = |url, reading| {
        async move { Connector { url, reading, history, paused, logins }.to_any_server(first, proof).await }.boxed()
    };
    readings::connect(url, &history.reading, open).await
}

/// One attempt with one reading of a URL.
struct Connector<'a> {
    url: &'a Url,
    reading: Reading,
    history: &'a History,
    /// As of the attempt's start, so that one rejection does not keep it from trying the other addresses.
    paused: &'a [Rejection],
    /// The logins started since the last rejection. An address can get several, with and without TLS.
    logins: &'a AtomicU32,
}

impl Connector<'_> {
    async fn to_any_server(&self, first: usize, proof: Proof) -> io::Result<Connection> {
        let servers = &self.url.servers;
        let attempt = async |offset: usize| {
            let server = (first + offset) % servers.len();
            let mut connection = self.to_server(&servers[server]).await?;
            if servers.len() > 1 && !(proof == Proof::Claim && connection.claims_writable) {
                let wait = if proof == Proof::Query { Duration::MAX } else { QUEUED };
                if let Ok(state) = timeout(wait, connection.row(&format!("SELECT {READ_ONLY_STATE}"))).await {
                    require_writable(&state?)?;
                } else {
                    // Not every pooler can take a transaction that is pipelined behind another.
                    drop(connection);
                    connection = self.to_server(&servers[server]).await?;
                }
            }
            Ok(Connection { server, ..connection })
        };
        first_success((0..servers.len()).map(attempt).collect(), is_exhausted).await
    }

    /// Runs `connect`, or repeats the address's rejection during a pause. Each rejection counts, even if the attempt as
    /// a whole ends otherwise.
    async fn paced(&self, address: String, connect: BoxFuture<'_, io::Result<Connection>>) -> io::Result<Connection> {
        if let Some(rejection) = self.paused.iter().find(|it| it.reading == self.reading && it.address == address) {
            return Err(duplicate(&rejection.error));
        }
        connect.await.inspect_err(|error| {
            if rejects_credentials(error) {
                self.history.logins.rejected(self.reading, address, error, self.logins.swap(0, Ordering::Relaxed));
            }
        })
    }

    async fn to_server(&self, server: &Server) -> io::Result<Connection> {
        match server {
            Server::Tcp { host, address, port } => {
                let ips = resolve(address.clone(), *port).await?.into_iter();
                let attempts = ips.map(|ip| self.paced(server.to_string(), self.over_tcp(host, ip).boxed()));
                first_success(attempts.collect(), is_exhausted).await
            }
            #[cfg(unix)]
            Server::Unix(path) => {
                let connect = async { self.log_in(Route::Unix(path.clone()), Stream::unix(path).await?).await };
                self.paced(server.to_string(), connect.boxed()).await
            }
            #[cfg(not(unix))]
            Server::Unix(_) => Err(io::Error::other("this system has no Unix sockets; write postgres://host/db")),
        }
    }

    /// Under `allow` and `prefer`, a rejected attempt is followed by one of the other kind.
    async fn over_tcp(&self, host: &str, ip: SocketAddr) -> io::Result<Connection> {
        let security = &self.url.security;
        let plain = || async { self.log_in(Route::Plain(ip), Stream::plain(connect_tcp(ip).await?)).await };
        let may_differ = |error: &io::Error| matches!(code(error), "" | "28000" | "08P01");
        if matches!(security.mode, "disable" | "allow") {
            match plain().await {
                Err(error) if security.mode == "allow" && may_differ(&error) => {}
                result => return result,
            }
        }
        let mut socket = connect_tcp(ip).await?;
        if !security.request(&mut socket).await? {
            return self.log_in(Route::Plain(ip), Stream::plain(socket)).await;
        }
        let encrypted = async {
            let (stream, binding) = security.handshake(host, socket).await?;
            let stream = Stream { io: Box::pin(stream), binding, is_encrypted: true };
            self.log_in(Route::Tls(ip, host.into()), stream).await
        };
        match encrypted.await {
            Err(error) if security.mode == "prefer" && may_differ(&error) => {
                plain().await.map_err(|second| if is_exhausted(&second.to_string()) { second } else { error })
            }
            result => result,
        }
    }

    async fn log_in(&self, route: Route, stream: Stream) -> io::Result<Connection> {
        self.logins.fetch_add(1, Ordering::Relaxed);
        let is_encrypted = stream.is_encrypted;
        let (client, driver) =
            self.url.login.connect_raw(self.url.auth.guard(stream), Negotiated).await.map_err(convert)?;
        let is_off = |name| driver.parameter(name) == Some("off");
        let claims_writable = is_off("in_hot_standby") && is_off("default_transaction_read_only");
        let driver = Some(driver.boxed());
        Ok(Connection {
            client,
            driver,
            is_encrypted,
            claims_writable,
            is_known_linux: false,
            server: 0,
            route,
            is_in_flight: false,
        })
    }
}

impl Connection {
    pub(crate) fn is_lost(&self) -> bool {
        self.driver.is_none()
    }

    /// Runs statements in one round trip, and returns the rows of each that has columns. An error rolls back.
    pub(crate) async fn query(&mut self, sql: &str) -> io::Result<Vec<Vec<Row>>> {
        self.is_in_flight = true;
        let result = self.send(sql).await;
        if result.is_err() && self.send("ROLLBACK").await.is_err() {
            self.driver = None;
        }
        self.is_in_flight = false;
        let mut sets: Vec<Vec<Row>> = Vec::new();
        for message in result? {
            match (message, sets.last_mut()) {
                (SimpleQueryMessage::RowDescription(_), _) => sets.push(Vec::new()),
                (SimpleQueryMessage::Row(row), Some(rows)) => rows.push(Row(row)),
                _ => {}
            }
        }
        Ok(sets)
    }

    /// Returns the last row of the last statement that has columns.
    pub(crate) async fn row(&mut self, sql: &str) -> io::Result<Row> {
        last_row(&mut self.query(sql).await?)
    }

    async fn send(&mut self, sql: &str) -> io::Result<Vec<SimpleQueryMessage>> {
        let driver = self.driver.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        let (ending, reply) = match select(pin!(self.client.simple_query(sql)), driver).await {
            Either::Left((reply, _)) => return reply.map_err(convert),
            Either::Right((ending, reply)) => {
                self.driver = None;
                (ending, reply.await)
            }
        };
        // The server's reason for closing goes to the query if that was sent by then, and otherwise to the driver.
        reply.map_err(|error| convert(ending.err().filter(|_| error.is_closed()).unwrap_or(error)))
    }

    /// Cancels the statement that was abandoned, if there is one. The connection must not be used afterwards.
    pub(crate) async fn cancel(&mut self, url: &Url) {
        if mem::take(&mut self.is_in_flight) {
            let _ = within(CANCEL_MS, cancel(self.client.cancel_token(), &self.route, &url.security)).await;
        }
    }

    /// Sends `Terminate`, so that the server logs no error.
    pub(crate) async fn close(self) {
        drop(self.client);
        if let Some(driver) = self.driver {
            let _ = within(100, driver.map(Ok)).await;
        }
    }
}

pub(crate) struct Row(SimpleQueryRow);

impl Row {
    pub(crate) fn text(&self, column: usize) -> io::Result<&str> {
        self.0.try_get(column).ok().flatten().ok_or_else(unexpected)
    }

    pub(crate) fn number(&self, column: usize) -> io::Result<u64> {
        self.text(column)?.parse().map_err(|_| unexpected())
    }

    pub(crate) fn bytes(&self, column: usize) -> io::Result<Vec<u8>> {
        decode_bytea(self.text(column)?).ok_or_else(unexpected)
    }

    /// Returns bytes in hexadecimal, which is how the server sends them by default.
    pub(crate) fn hex(&self, column: usize) -> io::Result<Cow<'_, str>> {
        Ok(match self.text(column)?.strip_prefix(r"\x") {
            Some(digits) => digits.into(),
            None => hex(&self.bytes(column)?).into(),
        })
    }

    /// Returns the Unix time in a column of [`CLOCK`](crate::sql::CLOCK).
    pub(crate) fn time_ms(&self, column: usize) -> io::Result<u64> {
        let micros = i64::from_be_bytes(self.bytes(column)?.try_into().map_err(|_| unexpected())?);
        EPOCH_MS.checked_add_signed(micros.div_euclid(1_000)).ok_or_else(unexpected)
    }
}

/// Decodes either format that the setting `bytea_output` can select.
fn decode_bytea(mut text: &str) -> Option<Vec<u8>> {
    if let Some(hex) = text.strip_prefix(r"\x") {
        return (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok()).collect();
    }
    let mut bytes = Vec::new();
    loop {
        let (byte, length) = match text.as_bytes() {
            [] => return Some(bytes),
            [b'\\', b'\\', ..] => (b'\\', 2),
            [b'\\', ..] => (u8::from_str_radix(text.get(1..4)?, 8).ok()?, 4),
            [byte, ..] => (*byte, 1),
        };
        bytes.push(byte);
        text = text.get(length..)?;
    }
}

/// Fails if a row of [`READ_ONLY_STATE`] says read-only. A standby has locks of its own, and its records are stale.
pub(crate) fn require_writable(state: &Row) -> io::Result<()> {
    if state.text(0)? == "on" { Err(read_only(state.text(1)? == "t")) } else { Ok(()) }
}

/// Removes the last set of rows, and returns its last row.
pub(crate) fn last_row(sets: &mut Vec<Vec<Row>>) -> io::Result<Row> {
    sets.pop().and_then(|mut rows| rows.pop()).ok_or_else(unexpected)
}

fn unexpected() -> io::Error {
    io::Error::other("the server's reply has an unexpected form")
}
