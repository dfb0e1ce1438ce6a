//! Round trips on a connection that has logged in, with the messages of postgres-protocol.
//!
//! tokio-postgres only logs in. It would follow each prepared statement with a `Sync`, for which the server sends a
//! packet, and its statement names collide between processes behind a pooler.

use crate::connect::stream::Stream;
use crate::errors::with_code;
use crate::row::Row;
use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use postgres_protocol::IsNull;
use postgres_protocol::message::backend::{ErrorResponseBody, Message};
use postgres_protocol::message::frontend::{self, BindError};
use std::{io, mem};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, sink};

const READ_BYTES: usize = 8_192;

/// The messages of one round trip.
#[derive(Default)]
pub(crate) struct Request(BytesMut);

impl Request {
    /// Runs any number of statements, and ends the round trip.
    pub(crate) fn query(sql: &str) -> io::Result<Request> {
        let mut request = Request::default();
        frontend::query(sql, &mut request.0)?;
        Ok(request)
    }

    /// Prepares one statement, and lets the server infer its types. One with an empty name lasts until the next.
    pub(crate) fn parse(&mut self, name: &str, sql: &str) -> io::Result<()> {
        frontend::parse(name, sql, [], &mut self.0)
    }

    /// Runs a prepared statement. Parameters and results are text.
    pub(crate) fn execute(&mut self, name: &str, parameters: &[String]) -> io::Result<()> {
        const UNNAMED_PORTAL: &str = "";
        const ALL_ROWS: i32 = 0;
        let as_text = |parameter: &String, to: &mut BytesMut| {
            to.extend_from_slice(parameter.as_bytes());
            Ok(IsNull::No)
        };
        match frontend::bind(UNNAMED_PORTAL, name, [], parameters, as_text, [], &mut self.0) {
            Ok(()) => frontend::execute(UNNAMED_PORTAL, ALL_ROWS, &mut self.0),
            Err(BindError::Conversion(error)) => Err(io::Error::other(error)),
            Err(BindError::Serialization(error)) => Err(error),
        }
    }

    /// Ends a round trip of prepared statements. After an error, the server skips everything up to here.
    pub(crate) fn sync(&mut self) {
        frontend::sync(&mut self.0);
    }
}

#[derive(Default)]
pub(crate) struct Response {
    /// The rows of each `SELECT`.
    pub(crate) sets: Vec<Vec<Row>>,
    /// How many of the request's statements were prepared.
    pub(crate) parsed: usize,
    /// The error of a statement, after which the session goes on.
    pub(crate) error: Option<io::Error>,
}

pub(crate) struct Wire {
    stream: Stream,
    /// Keeps the rest of an abandoned request, so that `Terminate` does not land in the middle of a message.
    unsent: BytesMut,
    received: BytesMut,
}

impl Wire {
    pub(crate) fn new(stream: Stream) -> Wire {
        Wire { stream, unsent: BytesMut::new(), received: BytesMut::new() }
    }

    /// Makes a round trip. After an `Err`, or if the future is dropped, no other can follow.
    pub(crate) async fn exchange(&mut self, request: Request) -> io::Result<Response> {
        self.unsent = request.0;
        // If the write fails, so does the read, but that first returns the server's reason for closing.
        let _ = self.flush().await;
        let (mut response, mut rows) = (Response::default(), Vec::new());
        loop {
            match self.read().await {
                Ok(Message::ParseComplete) => response.parsed += 1,
                Ok(Message::DataRow(body)) => rows.push(Row::new(body)),
                Ok(Message::CommandComplete(body)) if body.tag()?.starts_with("SELECT") => {
                    response.sets.push(mem::take(&mut rows));
                }
                Ok(Message::ErrorResponse(body)) if response.error.is_none() => response.error = Some(error_of(&body)?),
                Ok(Message::ReadyForQuery(_)) => return Ok(response),
                Ok(_) => {}
                Err(error) => return Err(response.error.unwrap_or_else(|| lost(&error))),
            }
        }
    }

    /// Says goodbye, so that the server logs no error.
    pub(crate) async fn terminate(mut self) -> io::Result<()> {
        frontend::terminate(&mut self.unsent);
        self.flush().await?;
        self.stream.shutdown().await
    }

    /// Says goodbye, and waits until the server has closed the connection.
    pub(crate) async fn terminate_and_wait(mut self) -> io::Result<()> {
        frontend::terminate(&mut self.unsent);
        self.flush().await?;
        copy(&mut self.stream, &mut sink()).await.map(drop)
    }

    async fn flush(&mut self) -> io::Result<()> {
        self.stream.write_all_buf(&mut self.unsent).await?;
        self.stream.flush().await
    }

    async fn read(&mut self) -> io::Result<Message> {
        loop {
            if let Some(message) = Message::parse(&mut self.received)? {
                return Ok(message);
            }
            self.received.reserve(READ_BYTES);
            if self.stream.read_buf(&mut self.received).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

fn error_of(body: &ErrorResponseBody) -> io::Result<io::Error> {
    let field = |kind: u8| -> io::Result<String> {
        let field = body.fields().find(|field| Ok(field.type_() == kind))?;
        Ok(field.map(|field| String::from_utf8_lossy(field.value_bytes()).into()).unwrap_or_default())
    };
    Ok(with_code(&field(b'C')?, &field(b'M')?))
}

fn lost(cause: &io::Error) -> io::Error {
    match cause.kind() {
        io::ErrorKind::UnexpectedEof => io::Error::other("connection closed"),
        _ => io::Error::other(format!("error communicating with the server: {cause}")),
    }
}
