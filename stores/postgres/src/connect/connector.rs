//! Finds the server, and the address of its name, that accepts a login.

use super::handshake::Handshake;
use super::progress::Progress;
use super::readings;
use super::route::Route;
use super::target::Target;
use crate::connection::Connection;
use crate::errors::{as_rejection, is_exhausted, is_rejection};
use crate::history::History;
use crate::parameters::Reading;
use crate::row::require_writable;
use crate::sql::READ_ONLY_STATE;
use crate::url::{Server, Url};
use futures_util::future::{BoxFuture, FutureExt};
use ratelimit_shared::net::{first_success, reconnect_after_ms, resolve};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// After this time, the query whether a server accepts writes counts as queued by a full pooler.
const QUEUED: Duration = Duration::from_millis(400);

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
/// accepts writes. It has no timeout: `deadline_ms` only paces the logins.
pub(crate) async fn open(
    url: &Arc<Url>,
    history: &Arc<History>,
    first: usize,
    proof: Proof,
    deadline_ms: u64,
) -> io::Result<Connection> {
    let open = |url, reading| {
        async move { Connector { url, reading, history, deadline_ms }.to_any_server(first, proof).await }.boxed()
    };
    readings::connect(url, &history.reading, open).await
}

/// One attempt with one reading of a URL.
struct Connector<'a> {
    url: &'a Arc<Url>,
    reading: Reading,
    history: &'a Arc<History>,
    deadline_ms: u64,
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
            connection.server = server;
            Ok(connection)
        };
        first_success((0..servers.len()).map(attempt).collect(), is_exhausted).await
    }

    async fn to_server(&self, server: &Server) -> io::Result<Connection> {
        let routes = match server {
            Server::Tcp { host, address, port } => {
                let ips = resolve(address, *port).await?;
                Vec::from_iter(ips.into_iter().map(|ip| Route::Tls(ip, host.clone())))
            }
            Server::Unix(path) => vec![Route::Unix(path.clone())],
        };
        // A rejection ends the search. The other addresses would repeat it, and a silent one would delay calls.
        let attempt = async |route| match self.to_address(server, route).await {
            Err(error) if !is_rejection(&error) => Err(error),
            result => Ok(result),
        };
        first_success(routes.into_iter().map(attempt).collect(), is_exhausted).await?
    }

    async fn to_address(&self, server: &Server, route: Route) -> io::Result<Connection> {
        let target = Target { reading: self.reading, server: server.to_string(), ip: route.ip() };
        let first_pause = Duration::from_millis(reconnect_after_ms(self.deadline_ms));
        let start = |progress| self.log_in(server.to_string(), route.clone(), progress);
        let mut connection = self.history.pending.join(target.clone(), first_pause, start).await?;
        connection.target = Some(target);
        Ok(connection)
    }

    /// Logs in, or repeats the server's rejection during a pause. A rejection counts even if no attempt waits for it.
    fn log_in(&self, server: String, route: Route, progress: Progress) -> BoxFuture<'static, io::Result<Connection>> {
        let (url, history, reading) = (Arc::clone(self.url), Arc::clone(self.history), self.reading);
        // After a stalled batch, a quarter of the deadline is left.
        let probe_after = Duration::from_millis((self.deadline_ms / 8).max(25));
        Box::pin(async move {
            if let Some(rejection) = history.logins.rejection_at(reading, &server) {
                return Err(rejection);
            }
            let mut handshake = Handshake { config: url.read_login()?, url, progress, probe_after, logins: 0 };
            let result = handshake.run(route).await.map_err(as_rejection);
            if let Err(error) = &result
                && is_rejection(error)
            {
                history.logins.rejected(reading, server, error, handshake.logins);
            }
            result
        })
    }
}
