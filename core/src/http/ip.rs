//! Parses IP addresses and masks them to a prefix.

use core::net::IpAddr;

/// Parses an address without brackets, port and zone.
pub(super) fn read(text: &[u8]) -> Option<IpAddr> {
    str::from_utf8(text).ok()?.parse().ok()
}

/// Parses a decimal number below 2^16 with 1 to `most` digits.
pub(super) fn number(digits: &[u8], most: usize) -> Option<u16> {
    if digits.is_empty() || digits.len() > most {
        return None;
    }
    let mut number = 0;
    for digit in digits {
        number = number * 10 + char::from(*digit).to_digit(10)?;
    }
    u16::try_from(number).ok()
}

/// Parses a decimal number of up to three digits without a leading zero.
pub(super) fn plain_number(digits: &[u8]) -> Option<u16> {
    if let [b'0', _, ..] = digits { None } else { number(digits, 3) }
}

/// Sets all bits after the first `length` to zero.
pub(super) fn mask(octets: &mut [u8], length: usize) {
    for (index, octet) in octets.iter_mut().enumerate() {
        let kept = length.saturating_sub(8 * index).min(8);
        *octet &= !(u16::from(u8::MAX) >> kept).to_be_bytes()[1];
    }
}

#[cfg(test)]
mod tests {
    use super::mask;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_cut_keeps_the_first_bits(bits: u128, length in 0..=128_u32) {
            let mut octets = bits.to_be_bytes();
            mask(&mut octets, length as usize);
            let kept = u128::MAX.checked_shl(128 - length).unwrap_or(0);
            prop_assert_eq!(u128::from_be_bytes(octets), bits & kept);
        }
    }
}
