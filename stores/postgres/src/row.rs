//! Reads the columns of a reply.

use crate::errors::read_only;
use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::DataRowBody;
use postgres_protocol::types::timestamp_from_sql;
use ratelimit_shared::hex;
use std::borrow::Cow;
use std::io;

/// The Unix time of 2000-01-01, from which PostgreSQL counts.
const EPOCH_MS: u64 = 946_684_800_000;

/// A row whose columns are text.
pub(crate) struct Row(DataRowBody);

impl Row {
    pub(crate) fn new(body: DataRowBody) -> Row {
        Row(body)
    }

    /// Fails for a column that is missing or null.
    pub(crate) fn text(&self, column: usize) -> io::Result<&str> {
        let Ok(Some(Some(range))) = self.0.ranges().nth(column) else { return Err(unexpected()) };
        str::from_utf8(&self.0.buffer()[range]).map_err(|_| unexpected())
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
        let micros = timestamp_from_sql(&self.bytes(column)?).map_err(|_| unexpected())?;
        EPOCH_MS.checked_add_signed(micros.div_euclid(1_000)).ok_or_else(unexpected)
    }
}

/// Decodes either format that the setting `bytea_output` can select.
fn decode_bytea(mut text: &str) -> Option<Vec<u8>> {
    if let Some(digits) = text.strip_prefix(r"\x") {
        return hex::decode(digits).ok();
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

/// Fails if a row of [`READ_ONLY_STATE`](crate::sql::READ_ONLY_STATE) says read-only. A standby has locks of its own,
/// and its records are stale.
pub(crate) fn require_writable(state: &Row) -> io::Result<()> {
    if state.text(0)? == "on" { Err(read_only(state.text(1)? == "t")) } else { Ok(()) }
}

/// Removes the last set of rows, and returns its last row.
pub(crate) fn last_row(sets: &mut Vec<Vec<Row>>) -> io::Result<Row> {
    sets.pop().and_then(|mut rows| rows.pop()).ok_or_else(unexpected)
}

pub(crate) fn unexpected() -> io::Error {
    io::Error::other("the server's reply has an unexpected form")
}
