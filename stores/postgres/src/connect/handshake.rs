//! One login at one address: the socket, TLS and the password.
//!
//! tokio-postgres does not open the socket: its name lookup can panic, and its socket could get descriptor 0, 1 or 2.

use super::progress::{Progress, Stage};
use super::route::Route;
use super::stream::{Negotiated, Stream};
use super::tls::answers_request;
use crate::connection::Connection;
use crate::errors::{code, convert, is_exhausted};
use crate::url::Url;
use futures_util::future::select;
use ratelimit_shared::net::connect_tcp;
use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tokio_postgres::Config;

pub(crate) struct Handshake {
    pub(crate) url: Arc<Url>,
    /// Has the password of this moment.
    pub(crate) config: Config,
    pub(crate) progress: Progress,
    /// How long a login without TLS may be unanswered, on top of the network's latency, before its host is probed.
    pub(crate) probe_after: Duration,
    /// How many logins the server has seen. There can be two, with and without TLS.
    pub(crate) logins: u32,
}

impl Handshake {
    pub(crate) async fn run(&mut self, route: Route) -> io::Result<Connection> {
        match route {
            Route::Tls(ip, host) => self.over_tcp(&host, ip).await,
            route => self.without_tls(route).await,
        }
    }

    /// Under `allow` and `prefer`, a rejected attempt is followed by one of the other kind.
    async fn over_tcp(&mut self, host: &str, ip: SocketAddr) -> io::Result<Connection> {
        let url = Arc::clone(&self.url);
        let security = &url.security;
        let may_differ = |error: &io::Error| matches!(code(error), "" | "28000" | "08P01");
        if matches!(security.mode, "disable" | "allow") {
            match self.without_tls(Route::Plain(ip)).await {
                Err(error) if security.mode == "allow" && may_differ(&error) => {}
                result => return result,
            }
        }
        let mut socket = connect_tcp(ip).await?;
        self.progress.reach(Stage::Connected);
        if !security.request(&mut socket).await? {
            self.progress.reach(Stage::Answered);
            return self.log_in(Route::Plain(ip), Stream::tcp(socket)).await;
        }
        if !security.is_direct {
            self.progress.reach(Stage::Answered);
        }
        let encrypted = async {
            let (stream, binding) = security.handshake(host, socket).await?;
            self.progress.reach(Stage::Answered);
            self.log_in(Route::Tls(ip, host.into()), Stream::encrypted(stream, binding)).await
        };
        match encrypted.await {
            Err(error) if security.mode == "prefer" && may_differ(&error) => {
                let second = self.without_tls(Route::Plain(ip)).await;
                second.map_err(|second| if is_exhausted(&second.to_string()) { second } else { error })
            }
            result => result,
        }
    }

    /// A pooler that has to look up the password says nothing until it has, so without a TLS request it looks dead. If
    /// the login is slow, a second socket therefore sends that request, and nothing else.
    async fn without_tls(&mut self, route: Route) -> io::Result<Connection> {
        let began = Instant::now();
        let stream = route.connect().await?;
        self.progress.reach(Stage::Connected);
        let (progress, wait) = (self.progress.clone(), self.probe_after + 2 * began.elapsed());
        let probe = async {
            sleep(wait).await;
            if !progress.has_reached(Stage::Answered) && answers_request(&route).await.unwrap_or(false) {
                progress.reach(Stage::HostAnswered);
            }
            pending().await
        };
        let stream = Stream { progress: Some(progress.clone()), ..stream };
        select(pin!(self.log_in(route.clone(), stream)), pin!(probe)).await.factor_first().0
    }

    async fn log_in(&mut self, route: Route, stream: Stream) -> io::Result<Connection> {
        self.logins += 1;
        let mut stream = self.url.auth.guard(stream);
        let (cancel_token, claims_writable) = {
            let (client, session) = self.config.connect_raw(&mut stream, Negotiated).await.map_err(convert)?;
            let is_off = |name| session.parameter(name) == Some("off");
            (client.cancel_token(), is_off("in_hot_standby") && is_off("default_transaction_read_only"))
        };
        Ok(Connection::new(stream, route, cancel_token, claims_writable))
    }
}
