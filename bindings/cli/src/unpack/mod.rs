//! Decodes a file to text: decompresses it and converts UTF-16.

mod zstd;

use bzip2::read::MultiBzDecoder;
use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::read::MultiGzDecoder;
use lzma_rust2::XzReader;
use std::io::{self, BufReader, Cursor, Read};
use zstd::Zstd;

type Bytes = Box<dyn Read>;

/// How many bytes are read to detect the file type. A tar archive's magic number is at offset 257.
const HEAD: usize = 262;
/// The maximum number of compression layers. Logs are sometimes compressed twice.
const MAX_LAYERS: usize = 3;

/// Files that are not read: their first bytes, where these are, and what the file is.
const UNSUPPORTED: [(usize, &[u8], &str); 10] = [
    (257, b"ustar", "a tar archive"),
    (0, b"PK\x03\x04", "a zip archive"),
    (0, b"7z\xbc\xaf\x27\x1c", "a 7z archive"),
    (0, b"Rar!\x1a\x07", "a rar archive"),
    (0, b"\x04\x22\x4d\x18", "packed with lz4"),
    (0, b"LZIP", "packed with lzip"),
    (0, b"\x5d\0\0", "packed with lzma"),
    (0, b"\x1f\x9d", "packed with compress"),
    (0, b"\xff\x06\0\0sNaPpY", "packed with snappy"),
    (0, b"PAR1", "a Parquet file"),
];

/// Why a file is not read.
#[derive(Debug)]
pub(crate) enum Unreadable {
    Io(io::Error),
    /// What the file is, as in "the file is a zip archive".
    Unsupported(&'static str),
}

impl From<io::Error> for Unreadable {
    fn from(error: io::Error) -> Unreadable {
        Unreadable::Io(error)
    }
}

/// How a file is compressed or archived.
enum Packing {
    Gzip,
    Bzip2,
    Xz,
    Zstd,
    /// What the file is, as in [`UNSUPPORTED`].
    Unsupported(&'static str),
}

impl Packing {
    /// Detects the packing from a file's first bytes.
    fn of(head: &[u8]) -> Option<Packing> {
        if let Some((_, _, what)) =
            UNSUPPORTED.iter().find(|(at, magic, _)| head[head.len().min(*at)..].starts_with(magic))
        {
            return Some(Packing::Unsupported(what));
        }
        match head {
            _ if head.starts_with(b"\x1f\x8b") => Some(Packing::Gzip),
            _ if head.starts_with(b"BZh") => Some(Packing::Bzip2),
            _ if head.starts_with(b"\xfd7zXZ\0") => Some(Packing::Xz),
            _ if Zstd::is_at(head) => Some(Packing::Zstd),
            _ => None,
        }
    }
}

/// Returns whether a file is compressed or an archive, also in a format that is not read.
pub(crate) fn is_packed(bytes: impl Read) -> io::Result<bool> {
    Ok(Packing::of(&head(bytes)?).is_some())
}

fn head(bytes: impl Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::with_capacity(HEAD);
    bytes.take(HEAD as u64).read_to_end(&mut head)?;
    Ok(head)
}

/// Returns the decoded text. Compression is detected from magic bytes, not from the file name.
pub(crate) fn text(mut bytes: Bytes) -> Result<Bytes, Unreadable> {
    for _ in 0..MAX_LAYERS {
        let head = head(&mut bytes)?;
        let packing = Packing::of(&head);
        let whole: Bytes = Box::new(Cursor::new(head).chain(bytes));
        bytes = match packing {
            Some(Packing::Gzip) => Box::new(MultiGzDecoder::new(whole)),
            Some(Packing::Bzip2) => Box::new(MultiBzDecoder::new(whole)),
            Some(Packing::Xz) => Box::new(XzReader::new(BufReader::new(whole), true)),
            Some(Packing::Zstd) => Box::new(Zstd::new(whole)),
            Some(Packing::Unsupported(what)) => return Err(Unreadable::Unsupported(what)),
            // Keys are bytes, so those that are not valid UTF-8 must stay distinct.
            None => return Ok(Box::new(DecodeReaderBytesBuilder::new().utf8_passthru(true).build(whole))),
        };
    }
    Err(Unreadable::Unsupported("packed several times"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Result<String, String> {
        let mut text = String::new();
        match super::text(Box::new(Cursor::new(bytes.to_vec()))) {
            Ok(mut bytes) => bytes.read_to_string(&mut text).map(|_| text).map_err(|error| error.to_string()),
            Err(Unreadable::Io(error)) => Err(error.to_string()),
            Err(Unreadable::Unsupported(what)) => Err(what.to_owned()),
        }
    }

    #[test]
    fn text_is_returned_as_it_is() {
        for text in ["", "a", "203.0.113.7 - -\n", "BZip", "(log)"] {
            assert_eq!(read(text.as_bytes()).as_deref(), Ok(text));
        }
    }

    #[test]
    fn archives_and_other_packings_are_named() {
        let tar = [&[b'x'; 257][..], b"ustar\0"].concat();
        assert_eq!(read(&tar).unwrap_err(), "a tar archive");
        assert_eq!(read(b"PK\x03\x04rest").unwrap_err(), "a zip archive");
    }
}
