//! The pause that a response asks of its client.

use ratelimit_core::http::{DEFAULT_MAX_PAUSE_MS, pause_ms};

#[test]
fn a_pause_is_read_from_a_response() {
    let headers: &[(&[u8], &[u8])] = &[(b"retry-after", b"2")];
    let (status, now_ms, max_pause_ms): (u16, u64, u64) = (429, 0, DEFAULT_MAX_PAUSE_MS);
    let ms: u64 = pause_ms(status, headers, now_ms, max_pause_ms);
    assert_eq!(ms, 2000);
}
