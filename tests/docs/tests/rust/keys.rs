//! Which keys are equal.

use ratelimit_any::{Key, Limiter};

#[test]
fn an_integer_key_equals_its_decimal_text() {
    let limiter: Limiter = "sliding 1/day".parse().unwrap();
    for (integer, text) in [(Key::from(42_u64), "42"), (Key::from(-7_i8), "-7")] {
        assert!(limiter.allow(integer));
        assert!(!limiter.allow(text));
    }
}
