//! Splits the bytes of a log into lines.

use memchr::memchr3;
use std::fmt;
use std::io::{self, Read};

/// The longest line that is read, in bytes. Longer lines are skipped.
pub(crate) const LONGEST_LINE: usize = 1 << 20;

/// One line of a log.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Line<'a> {
    /// The bytes of the line, without its end.
    Bytes(&'a [u8]),
    /// The line is longer than [`LONGEST_LINE`].
    TooLong,
}

/// Reads lines through one buffer, so memory does not grow with the log.
///
/// A line ends with `\n`, `\r\n` or `\r`. Servers write these bytes only at the end of a line. A NUL byte ends a line
/// too: a log that was truncated while it was open, or that was cut off by a crash, has NUL bytes before the next line.
pub(crate) struct Lines {
    bytes: Box<dyn Read>,
    buffer: Vec<u8>,
    /// The bytes that were read but not returned yet are `buffer[start..end]`.
    start: usize,
    end: usize,
    ended: bool,
    number: u64,
    /// The byte that ended the line before.
    last_end: u8,
}

impl fmt::Debug for Lines {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lines").field("start", &self.start).field("end", &self.end).finish_non_exhaustive()
    }
}

impl Lines {
    /// Reads lines from these bytes.
    pub(crate) fn new(bytes: Box<dyn Read>) -> Lines {
        Lines { bytes, buffer: vec![0; 1 << 16], start: 0, end: 0, ended: false, number: 0, last_end: b'\n' }
    }

    /// Returns the next line and its number, from 1, or `None` at the end. The last line needs no line end.
    pub(crate) fn next(&mut self) -> io::Result<Option<(u64, Line<'_>)>> {
        if !self.find_start()? {
            return Ok(None);
        }
        // What follows a NUL byte is on the same line.
        self.number += u64::from(self.last_end != 0);
        let mut searched = 0;
        loop {
            if let Some(at) = memchr3(b'\n', b'\r', 0, &self.buffer[self.start + searched..self.end]) {
                return Ok(Some((self.number, self.take(searched + at))));
            }
            searched = self.end - self.start;
            if self.ended {
                return Ok(Some((self.number, self.take(searched))));
            }
            if searched > LONGEST_LINE {
                self.skip_line()?;
                return Ok(Some((self.number, Line::TooLong)));
            }
            self.fill()?;
        }
    }

    /// Returns whether a NUL byte ended the last line.
    pub(crate) fn is_after_nul(&self) -> bool {
        self.last_end == 0
    }

    /// Skips NUL bytes and the `\n` of an `\r\n`. Returns whether another line begins here.
    fn find_start(&mut self) -> io::Result<bool> {
        loop {
            match self.buffer[self.start..self.end].first() {
                Some(0) => self.start += 1,
                Some(b'\n') if self.last_end == b'\r' => {
                    self.start += 1;
                    self.last_end = b'\n';
                }
                Some(_) => return Ok(true),
                None if self.ended => return Ok(false),
                None => self.fill()?,
            }
        }
    }

    /// Returns the next `length` bytes as a line, and goes past the byte that ends it.
    fn take(&mut self, length: usize) -> Line<'_> {
        let line = self.start..self.start + length;
        self.start = self.end.min(line.end + 1);
        self.last_end = if line.end < self.end { self.buffer[line.end] } else { b'\n' };
        if length > LONGEST_LINE { Line::TooLong } else { Line::Bytes(&self.buffer[line]) }
    }

    /// Reads more bytes. Bytes that were not returned yet move to the front of the buffer.
    fn fill(&mut self) -> io::Result<()> {
        self.buffer.copy_within(self.start..self.end, 0);
        (self.start, self.end) = (0, self.end - self.start);
        if self.end == self.buffer.len() {
            self.buffer.resize(self.buffer.len() * 2, 0);
        }
        loop {
            match self.bytes.read(&mut self.buffer[self.end..]) {
                Ok(read) => {
                    self.end += read;
                    self.ended = read == 0;
                    return Ok(());
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Drops the rest of a line.
    fn skip_line(&mut self) -> io::Result<()> {
        loop {
            if let Some(at) = memchr3(b'\n', b'\r', 0, &self.buffer[self.start..self.end]) {
                self.take(at);
                return Ok(());
            }
            self.start = self.end;
            if self.ended {
                return Ok(());
            }
            self.fill()?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Returns at most `step` bytes for each read.
    struct Slow(Vec<u8>, usize);

    impl Read for Slow {
        fn read(&mut self, room: &mut [u8]) -> io::Result<usize> {
            let take = self.1.min(self.0.len()).min(room.len());
            room[..take].copy_from_slice(&self.0[..take]);
            self.0.drain(..take);
            Ok(take)
        }
    }

    /// Returns the number and the bytes of each line.
    fn lines(bytes: &[u8], step: usize) -> Vec<(u64, Option<Vec<u8>>)> {
        let mut lines = Lines::new(Box::new(Slow(bytes.to_vec(), step)));
        let mut all = Vec::new();
        while let Some((number, line)) = lines.next().unwrap() {
            let bytes = match line {
                Line::Bytes(bytes) => Some(bytes.to_vec()),
                Line::TooLong => None,
            };
            all.push((number, bytes));
        }
        all
    }

    #[test]
    fn a_line_that_is_too_long_is_skipped_and_the_next_is_read() {
        let mut bytes = vec![b'x'; 3 * LONGEST_LINE];
        bytes.extend_from_slice(b"\nshort\n");
        assert_eq!(lines(&bytes, 100_000), [(1, None), (2, Some(b"short".to_vec()))]);
        assert_eq!(lines(&bytes[..bytes.len() - 7], 100_000), [(1, None)], "without an end");
        let longest = vec![b'x'; LONGEST_LINE];
        assert_eq!(lines(&longest, 100_000), [(1, Some(longest.clone()))]);
        let longer = [longest, b"x\n".to_vec()].concat();
        assert_eq!(lines(&longer, 100_000), [(1, None)]);
        assert_eq!(lines(&longer, longer.len()), [(1, None)], "all at once");
    }

    #[test]
    fn every_line_end_is_known_and_nul_bytes_are_skipped() {
        let line = |number, text: &str| (number, Some(text.as_bytes().to_vec()));
        for step in 1..9 {
            let expected = [line(1, "a"), line(2, "b"), line(3, ""), line(4, "c"), line(5, "d")];
            assert_eq!(lines(b"a\r\nb\r\rc\nd", step), expected, "{step}");
            let expected = [line(1, "a"), line(2, "cut"), line(2, "b"), line(2, "")];
            assert_eq!(lines(b"\0\0\0a\n\0cut\0\0b\0\n\0", step), expected, "{step}");
        }
    }

    proptest! {
        #[test]
        fn lines_are_the_same_however_the_bytes_arrive(text in "[a\n]{0,60}", step in 1usize..20) {
            let mut expected: Vec<_> = text.split('\n').map(|line| Some(line.as_bytes().to_vec())).collect();
            if text.is_empty() || text.ends_with('\n') {
                expected.pop();
            }
            prop_assert_eq!(lines(text.as_bytes(), step), (1..).zip(expected).collect::<Vec<_>>());
        }
    }
}
