//! `require_auth`: the authentication methods that a server may ask for.
//!
//! tokio-postgres answers any request, so a forbidden one must not reach it. It accepts a request only as the server's
//! first message.

use super::stream::Stream;
use crate::parameters::{Parameters, invalid};
use ratelimit_shared::OpenError;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, ReadBuf, join, split};

/// libpq's names with the codes of their requests. OAuth has none of its own, and is not supported.
const METHODS: [(&str, Option<u8>); 7] = [
    ("none", Some(0)),
    ("password", Some(3)),
    ("md5", Some(5)),
    ("gss", Some(7)),
    ("sspi", Some(9)),
    ("scram-sha-256", Some(10)),
    ("oauth", None),
];
/// A request's tag, length and code.
const HEADER_BYTES: usize = 9;

pub(crate) struct RequiredAuth {
    forbidden: Vec<&'static str>,
}

impl RequiredAuth {
    pub(crate) fn new(parameters: &Parameters) -> Result<RequiredAuth, OpenError> {
        let Some(list) = parameters.get("require_auth") else { return Ok(RequiredAuth { forbidden: Vec::new() }) };
        let (names, is_negated) = (METHODS.map(|(name, _)| name), list.starts_with('!'));
        let words = list.split(',').map(|word| word.trim().strip_prefix(if is_negated { "!" } else { "" }));
        let listed: Option<Vec<_>> = words.map(|word| word.filter(|word| names.contains(word))).collect();
        let listed = listed.ok_or_else(|| {
            invalid(&format!(
                "has {list:?} as require_auth; write a list of {}, with ! before all or none",
                names.join(", ")
            ))
        })?;
        Ok(RequiredAuth { forbidden: names.into_iter().filter(|name| listed.contains(name) == is_negated).collect() })
    }

    /// Returns a stream whose read fails at a forbidden request, before any password is sent.
    pub(crate) fn guard(&self, stream: Stream) -> Stream {
        if self.forbidden.is_empty() {
            return stream;
        }
        let (reader, writer) = split(stream.io);
        let reader = Guard { reader, forbidden: self.forbidden.clone(), header: Vec::new() };
        Stream { io: Box::pin(join(reader, writer)), ..stream }
    }
}

struct Guard<R> {
    reader: R,
    forbidden: Vec<&'static str>,
    header: Vec<u8>,
}

impl<R: AsyncRead + Unpin> AsyncRead for Guard<R> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, to: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let (before, missing) = (to.filled().len(), HEADER_BYTES - self.header.len());
        ready!(Pin::new(&mut self.reader).poll_read(context, to))?;
        self.header.extend(to.filled()[before..].iter().take(missing));
        if let [b'R', _, _, _, _, 0, 0, 0, code] = self.header[..]
            && let Some((name, _)) =
                METHODS.iter().find(|(name, its)| *its == Some(code) && self.forbidden.contains(name))
        {
            to.set_filled(before);
            return Poll::Ready(Err(io::Error::other(format!(
                "the server's authentication method is {name}, which require_auth forbids; change it in pg_hba.conf"
            ))));
        }
        Poll::Ready(Ok(()))
    }
}
