//! Which spellings of a credential share a key.

use ratelimit_core::driver::hex;
use ratelimit_core::http::credential_key;
use sha2::{Digest, Sha256};

#[track_caller]
fn assert_hashed_as(value: &str, hashed: &str) {
    assert_eq!(credential_key(value.as_bytes()), hex(&Sha256::digest(hashed)), "{value:?}");
}

#[test]
fn an_unusual_spelling_has_the_key_of_the_usual_one() {
    for value in ["bearer aBc", "BEARER aBc", "Bearer   aBc", "bEaReR\taBc", "Bearer \t aBc"] {
        assert_hashed_as(value, "Bearer aBc");
    }
    assert_hashed_as("basic  YTpi==", "Basic YTpi==");
    assert_hashed_as("token  a  b", "token a  b");
}

#[test]
fn any_other_value_is_hashed_as_it_is() {
    for value in
        ["Bearer aBc", "JWT aBc", "token aBc", "bearers aBc", "bearer", "bearer=a;  b=c", "Digest a=\"  \"", ""]
    {
        assert_hashed_as(value, value);
    }
}
