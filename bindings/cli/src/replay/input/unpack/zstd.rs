//! Zstandard: all frames of a file.

use super::Bytes;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use std::io::{self, BufRead, BufReader, Read};

/// Returns whether these bytes begin a frame of metadata, which a decoder skips.
pub(super) fn is_skippable_frame(head: &[u8]) -> bool {
    let header = FrameDecoder::new().init(head);
    matches!(header, Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame { .. })))
}

/// Decompresses consecutive frames. A log that was appended to, or compressed in parallel, has many.
pub(super) struct Zstd {
    packed: BufReader<Bytes>,
    frame: FrameDecoder,
}

impl Zstd {
    pub(super) fn new(packed: Bytes) -> Zstd {
        Zstd { packed: BufReader::new(packed), frame: FrameDecoder::new() }
    }

    /// Begins the next frame. Returns `false` at the end of the file.
    fn next_frame(&mut self) -> io::Result<bool> {
        if self.frame.get_checksum_from_data() != self.frame.get_calculated_checksum()
            && self.frame.get_checksum_from_data().is_some()
        {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the checksum of the packed data is wrong"));
        }
        while !self.packed.fill_buf()?.is_empty() {
            match self.frame.init(&mut self.packed) {
                Ok(()) => return Ok(true),
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame { length, .. })) => {
                    let skipped = io::copy(&mut self.packed.by_ref().take(length.into()), &mut io::sink())?;
                    if skipped < length.into() {
                        return Err(io::ErrorKind::UnexpectedEof.into());
                    }
                }
                Err(error) => return Err(io::Error::new(io::ErrorKind::InvalidData, error)),
            }
        }
        Ok(false)
    }
}

impl Read for Zstd {
    fn read(&mut self, room: &mut [u8]) -> io::Result<usize> {
        while self.frame.can_collect() == 0 {
            if self.frame.is_finished() {
                if !self.next_frame()? {
                    return Ok(0);
                }
            } else {
                self.frame
                    .decode_blocks(&mut self.packed, BlockDecodingStrategy::UptoBlocks(1))
                    .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
            }
        }
        self.frame.read(room)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ruzstd::encoding::{CompressionLevel, compress_to_vec};
    use std::io::Cursor;

    fn unpacked(packed: Vec<u8>) -> io::Result<String> {
        let mut text = String::new();
        Zstd::new(Box::new(Cursor::new(packed))).read_to_string(&mut text).map(|_| text)
    }

    #[test]
    fn all_frames_are_read_and_frames_to_skip_are_skipped() {
        let frame = |text: &str| compress_to_vec(text.as_bytes(), CompressionLevel::Fastest);
        let skipped = b"\x50\x2a\x4d\x18\x03\0\0\0abc".to_vec();
        let long = "203.0.113.7 - -\n".repeat(20_000);
        let packed = [skipped.clone(), frame("one\n"), skipped, frame(""), frame(&long)].concat();
        assert_eq!(unpacked(packed.clone()).unwrap(), format!("one\n{long}"));
        assert!(unpacked(packed[..packed.len() - 9].to_vec()).is_err(), "a file that ends too early is an error");
        assert!(unpacked(packed[..10].to_vec()).is_err(), "also within a frame to skip");
    }
}
