//! The crate `ratelimit_postgres`, and the parameters of its URLs. Nothing here connects.

use ratelimit_postgres::Postgres;
use ratelimit_shared::{OpenError, Store};

#[test]
fn the_store_keeps_its_traits() {
    fn is_store<T: Store + Clone + std::fmt::Debug + Send + Sync + 'static>() {}
    is_store::<Postgres>();
    let _: fn(&str) -> Result<Postgres, OpenError> = Postgres::new;
}

#[test]
fn parameters_keep_their_names_and_values() {
    // The CA is parsed only for a connection, so any file will do.
    let url = "postgres://app@127.0.0.1:1/app?ssl=true&sslrootcert=Cargo.toml";
    for (name, values) in [
        ("sslmode", "disable allow prefer require verify-ca verify-full"),
        ("sslnegotiation", "postgres direct"),
        ("channel_binding", "disable prefer require"),
        ("synchronous_commit", "off on local remote_write remote_apply"),
        ("require_auth", "password md5 scram-sha-256 none md5,scram-sha-256 !password"),
        ("ratelimit_prepare", "on off"),
    ] {
        let open = |value| Postgres::new(&format!("{url}&{name}={value}"));
        for value in values.split(' ') {
            open(value).unwrap();
        }
        // Unknown parameters are ignored, so only an error shows that this one is read.
        assert!(open("unknown").is_err(), "{name}");
    }
}

#[test]
fn the_minimum_tls_version_keeps_its_values() {
    for version in ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"] {
        Postgres::new(&format!("postgres://app@127.0.0.1:1/app?ssl_min_protocol_version={version}")).unwrap();
    }
}

#[test]
fn the_password_can_be_in_a_file() {
    Postgres::new("postgres://app@127.0.0.1:1/app?password_file=Cargo.toml").unwrap();
    // The conflict shows that the parameter is read.
    assert!(Postgres::new("postgres://app:secret@127.0.0.1:1/app?password_file=Cargo.toml").is_err());
}
