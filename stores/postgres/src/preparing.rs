//! Decides whether a connection prepares its statements. Without `ratelimit_prepare`, only a direct one does.

use crate::connection::Connection;
use crate::context::Context;
use crate::errors::lacks_prepared_statements;
use crate::sql;
use std::io;
use std::sync::atomic::Ordering::Relaxed;

pub(crate) fn is_enabled(connection: &Connection, context: &Context) -> bool {
    match context.url.prepares {
        Some(prepares) => prepares,
        None => connection.is_direct == Some(true) && !context.history.has_lost_statements.load(Relaxed),
    }
}

/// Finds out whether the connection is direct, unless that is known or preparing is off. After an error, it is not.
/// Under `ratelimit_prepare=on`, the query serves only to shorten the keepalive of a direct connection.
///
/// The query is not part of a batch, which would fail if the role may not call its functions.
pub(crate) async fn probe(connection: &mut Connection, context: &Context) {
    if context.url.prepares != Some(false) && connection.is_direct.is_none() {
        connection.is_direct = Some(is_direct(connection).await.unwrap_or(false));
    }
}

async fn is_direct(connection: &mut Connection) -> io::Result<bool> {
    // A Unix socket has no address to compare.
    let Some(address) = connection.local_address else { return Ok(false) };
    let login_pid = connection.login_pid().await?;
    let sets = connection.query(&sql::probe(login_pid, address)).await?;
    Ok(sets.iter().any(|rows| !rows.is_empty()))
}

/// Stops preparing for the URL if `error` reveals a pooler that has passed the probe. Returns whether it has stopped.
pub(crate) fn stop_after(error: &io::Error, context: &Context) -> bool {
    let stops = context.url.prepares.is_none() && lacks_prepared_statements(error);
    if stops {
        context.history.has_lost_statements.store(true, Relaxed);
    }
    stops
}
