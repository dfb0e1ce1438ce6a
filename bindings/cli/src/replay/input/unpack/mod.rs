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

const ZSTD: (&str, &str) = ("zst", "packed with zstd");
/// Compressed files and archives: infer's name for each type, and what the file is. Its other types are ignored, because
/// a log can begin like one, as with `BM`.
const PACKINGS: [(&str, &str); 11] = [
    ("tar", "a tar archive"),
    ("zip", "a zip archive"),
    ("7z", "a 7z archive"),
    ("rar", "a rar archive"),
    ("gz", "packed with gzip"),
    ("bz2", "packed with bzip2"),
    ("xz", "packed with xz"),
    ZSTD,
    ("lz4", "packed with lz4"),
    ("lz", "packed with lzip"),
    ("Z", "packed with compress"),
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

fn packing(head: &[u8]) -> Option<(&'static str, &'static str)> {
    let known = PACKINGS.into_iter().find(|(name, _)| infer::is(head, name));
    // infer looks behind a skippable frame, which can be longer than the head.
    known.or_else(|| zstd::is_skippable_frame(head).then_some(ZSTD))
}

/// Returns whether a file is compressed or an archive, also in a format that is not read.
pub(crate) fn is_packed(head: &[u8]) -> bool {
    packing(head).is_some()
}

/// Reads the first bytes of a file, which show its type.
pub(crate) fn head(bytes: impl Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::with_capacity(HEAD);
    bytes.take(HEAD as u64).read_to_end(&mut head)?;
    Ok(head)
}

/// Returns the decoded text. Compression is detected from magic bytes, not from the file name.
pub(crate) fn text(mut bytes: Bytes) -> Result<Bytes, Unreadable> {
    for _ in 0..MAX_LAYERS {
        let head = head(&mut bytes)?;
        let packing = packing(&head);
        let whole: Bytes = Box::new(Cursor::new(head).chain(bytes));
        bytes = match packing {
            Some(("gz", _)) => Box::new(MultiGzDecoder::new(whole)),
            Some(("bz2", _)) => Box::new(MultiBzDecoder::new(whole)),
            Some(("xz", _)) => Box::new(XzReader::new(BufReader::new(whole), true)),
            Some(("zst", _)) => Box::new(Zstd::new(whole)),
            Some((_, what)) => return Err(Unreadable::Unsupported(what)),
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
        for text in ["", "a", "203.0.113.7 - -\n", "BZip", "BMW - -", "(log)"] {
            assert_eq!(read(text.as_bytes()).as_deref(), Ok(text));
        }
    }

    #[test]
    fn archives_and_other_packings_are_named() {
        let tar = [&[b'x'; 257][..], b"ustar\0"].concat();
        assert_eq!(read(&tar).unwrap_err(), "a tar archive");
        assert_eq!(read(b"PK\x03\x04rest").unwrap_err(), "a zip archive");
        assert_eq!(read(b"7z\xbc\xaf\x27\x1c").unwrap_err(), "a 7z archive");
        assert_eq!(read(b"Rar!\x1a\x07\x01\0").unwrap_err(), "a rar archive");
        assert_eq!(read(b"\x04\x22\x4d\x18").unwrap_err(), "packed with lz4");
        assert_eq!(read(b"LZIP").unwrap_err(), "packed with lzip");
        assert_eq!(read(b"\x1f\x9d").unwrap_err(), "packed with compress");
    }
}
