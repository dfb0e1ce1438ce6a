//! UTF-16, which PowerShell writes when output is redirected to a file.

use super::Bytes;
use std::io::{self, BufRead, BufReader, Read};

/// The order of the two bytes of a UTF-16 unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Little,
    Big,
}

/// Converts UTF-16 to UTF-8.
pub(super) struct Utf16 {
    units: BufReader<Bytes>,
    order: Order,
    /// A high surrogate whose low surrogate has not been read yet.
    half: Option<u16>,
    /// UTF-8 that was not returned yet.
    text: io::Cursor<Vec<u8>>,
}

impl Utf16 {
    /// Returns the byte order if the file is UTF-16: it begins with a byte order mark, or with two ASCII characters.
    pub(super) fn order(head: &[u8]) -> Option<Order> {
        match head {
            [0xff, 0xfe, ..] | [1..=127, 0, 1..=127, 0, ..] => Some(Order::Little),
            [0xfe, 0xff, ..] | [0, 1..=127, 0, 1..=127, ..] => Some(Order::Big),
            _ => None,
        }
    }

    pub(super) fn new(bytes: Bytes, order: Order) -> Utf16 {
        Utf16 { units: BufReader::new(bytes), order, half: None, text: io::Cursor::default() }
    }

    /// Converts the next piece of the file. Returns `false` at its end.
    fn fill(&mut self) -> io::Result<bool> {
        let mut bytes = Vec::new();
        let held = self.units.fill_buf()?.len();
        // An odd number of bytes ends inside a unit.
        self.units.by_ref().take(held as u64 + held as u64 % 2).read_to_end(&mut bytes)?;
        let read = bytes.chunks_exact(2).map(|unit| match self.order {
            Order::Little => u16::from_le_bytes([unit[0], unit[1]]),
            Order::Big => u16::from_be_bytes([unit[0], unit[1]]),
        });
        let mut units: Vec<u16> = self.half.take().into_iter().chain(read).collect();
        if !bytes.is_empty() {
            self.half = units.pop_if(|last| (0xd800..0xdc00).contains(last));
        }
        let letters = char::decode_utf16(units).map(|letter| letter.unwrap_or(char::REPLACEMENT_CHARACTER));
        let text: String = letters.filter(|letter| *letter != '\u{feff}').collect();
        self.text = io::Cursor::new(text.into_bytes());
        Ok(!bytes.is_empty())
    }
}

impl Read for Utf16 {
    fn read(&mut self, room: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.text.read(room)?;
            if read > 0 || room.is_empty() || !self.fill()? && self.text.get_ref().is_empty() {
                return Ok(read);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Returns one byte for each read.
    struct Slow(io::Cursor<Vec<u8>>);

    impl Read for Slow {
        fn read(&mut self, room: &mut [u8]) -> io::Result<usize> {
            let end = room.len().min(1);
            self.0.read(&mut room[..end])
        }
    }

    proptest! {
        #[test]
        fn text_in_either_byte_order_is_converted(text in "\\PC{0,40}", mark: bool) {
            let units: Vec<u16> = mark.then_some(0xfeff).into_iter().chain(text.encode_utf16()).collect();
            let little: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
            let big: Vec<u8> = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
            for (bytes, order) in [(little, Order::Little), (big, Order::Big)] {
                if mark {
                    prop_assert_eq!(Utf16::order(&bytes), Some(order));
                }
                let whole: Bytes = Box::new(io::Cursor::new(bytes.clone()));
                for bytes in [whole, Box::new(Slow(io::Cursor::new(bytes)))] {
                    let mut read = String::new();
                    Utf16::new(bytes, order).read_to_string(&mut read).unwrap();
                    prop_assert_eq!(&read, &text.replace('\u{feff}', ""));
                }
            }
        }
    }
}
