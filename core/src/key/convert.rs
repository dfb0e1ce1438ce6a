//! Conversions to an owned key. Those of IP addresses are in `http::address`.

use super::Key;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

impl From<Vec<u8>> for Key {
    fn from(bytes: Vec<u8>) -> Key {
        Key { bytes: bytes.into(), parts: false }
    }
}

impl From<&[u8]> for Key {
    fn from(bytes: &[u8]) -> Key {
        bytes.to_vec().into()
    }
}

impl From<String> for Key {
    fn from(text: String) -> Key {
        text.into_bytes().into()
    }
}

impl From<&String> for Key {
    fn from(text: &String) -> Key {
        text.as_bytes().into()
    }
}

impl From<&str> for Key {
    fn from(text: &str) -> Key {
        text.as_bytes().into()
    }
}

macro_rules! from_integers {
    ($($integer:ty)*) => {$(
        impl From<$integer> for Key {
            fn from(number: $integer) -> Key {
                number.to_string().into()
            }
        }
    )*};
}

from_integers!(u8 u16 u32 u64 u128 usize i8 i16 i32 i64 i128 isize);

macro_rules! from_tuple {
    ($($part:ident $index:tt),*) => {
        impl<$($part: Into<Key>),*> From<($($part,)*)> for Key {
            fn from(parts: ($($part,)*)) -> Key {
                Key::parts(&[$(parts.$index.into().bytes),*])
            }
        }
    };
}

from_tuple!(A 0);
from_tuple!(A 0, B 1);
from_tuple!(A 0, B 1, C 2);
from_tuple!(A 0, B 1, C 2, D 3);
from_tuple!(A 0, B 1, C 2, D 3, E 4);
from_tuple!(A 0, B 1, C 2, D 3, E 4, F 5);
