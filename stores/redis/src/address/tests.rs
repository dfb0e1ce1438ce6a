use super::{Address, Kind};

fn parse(url: &str) -> Address {
    Address::parse(url).unwrap_or_else(|error| panic!("{url}: {error}"))
}

fn summary(url: &str) -> String {
    let address = parse(url);
    let (login, nodes) = (&address.login, address.nodes.iter().map(ToString::to_string).collect::<Vec<_>>());
    let (user, password) = (login.user.as_deref().unwrap_or("-"), login.text.as_deref().unwrap_or("-"));
    format!("{:?} {} {user} {password} {}", address.kind, nodes.join(" "), address.database)
}

#[test]
fn common_forms_are_read() {
    for (url, expected) in [
        ("redis://localhost", "Server localhost:6379 - - 0"),
        ("redis://", "Server localhost:6379 - - 0"),
        ("redis://:secret@[::1]:7000/3", "Server [::1]:7000 - secret 3"),
        ("redis://ada:p%40ss%2F@cache.example:6380", "Server cache.example:6380 ada p@ss/ 0"),
        ("redis://h?db=2&password=x&socket_timeout=5", "Server h:6379 - x 2"),
        ("valkey://h/1", "Server h:6379 - - 1"),
        ("unix:///run/redis.sock?db=1", "Server /run/redis.sock - - 1"),
        ("unix://ada:x@/run/redis.sock", "Server /run/redis.sock ada x 0"),
        ("redis+socket:///run/redis.sock?virtual_host=4", "Server /run/redis.sock - - 4"),
        ("redis+sentinel://:x@a:1,b/main/5", "Sentinel(\"main\") a:1 b:26379 - x 5"),
        ("valkey+cluster://a:7000,b:7001", "Cluster a:7000 b:7001 - - 0"),
    ] {
        assert_eq!(summary(url), expected, "{url}");
    }
}

#[test]
fn tls_is_checked_unless_the_address_says_no() {
    let insecure = |url| parse(url).tls.map(|tls| tls.is_insecure());
    assert_eq!(insecure("redis://h?ssl=True"), Some(false));
    assert_eq!(insecure("redis://h?ssl=false"), None);
    assert_eq!(insecure("rediss://h?ssl=false"), Some(false));
    assert_eq!(insecure("redis://h?tls=true"), Some(false));
    assert_eq!(insecure("redis://h?tls"), Some(false));
    assert_eq!(insecure("redis://h?tls=false"), None);
    assert_eq!(insecure("redis://h?tls=disabled"), None);
    assert_eq!(insecure("redis://h"), None);
    assert_eq!(insecure("rediss://h"), Some(false));
    assert_eq!(insecure("valkeys://h"), Some(false));
    assert_eq!(insecure("rediss+cluster://h,i"), Some(false));
    assert_eq!(insecure("rediss://h?ssl_cert_reqs=required"), Some(false));
    assert_eq!(insecure("rediss://h?ssl_cert_reqs=CERT_NONE"), Some(true));
    assert_eq!(insecure("rediss://h/#insecure"), Some(true));
}

#[test]
fn an_option_that_demands_tls_is_an_error_without_it() {
    for (query, option) in [
        ("ssl_cert_reqs=required", "ssl_cert_reqs=required"),
        ("ssl_cert_reqs=CERT_REQUIRED", "ssl_cert_reqs=CERT_REQUIRED"),
        ("sslmode=require", "sslmode=require"),
        ("sslmode=verify-ca", "sslmode=verify-ca"),
        ("tls=prefer&sslmode=verify-full", "sslmode=verify-full"),
        ("ssl_ca_certs=/hidden.pem", "ssl_ca_certs"),
        ("ssl_certfile=/hidden.pem&ssl_keyfile=/hidden.key", "ssl_certfile"),
    ] {
        for (scheme, form) in [("redis", ""), ("valkey", ""), ("redis", "+cluster"), ("redis", "+sentinel")] {
            let url = format!("{scheme}{form}://:hidden@h/0?{query}");
            let expected = format!(
                "the address of the Redis server has {option}, but redis{form}:// does not use TLS; \
                 write rediss{form}://, or remove that option"
            );
            assert_eq!(Address::parse(&url).map(drop).expect_err(&url).to_string(), expected);
        }
    }
}

#[test]
fn other_tls_options_and_an_explicit_false_only_warn() {
    for url in [
        "redis://h?ssl_cert_reqs=none",
        "redis://h?ssl_cert_reqs=optional",
        "redis://h?sslmode=disable",
        "redis://h?ssl_ca_certs=",
        "redis://h?ssl=false&ssl_cert_reqs=required",
        "redis://h?tls=disabled&ssl_ca_certs=/ca.pem",
        "unix:///run/redis.sock?ssl_cert_reqs=required",
    ] {
        let address = parse(url);
        assert!(address.tls.is_none() && address.warning.is_some(), "{url}");
    }
    assert!(parse("redis://h?ssl=true&ssl_cert_reqs=required").tls.is_some());
}

#[test]
fn only_an_explicit_false_with_own_cas_skips_the_name() {
    for (query, checks_name, warns) in [
        ("ssl_check_hostname=False&ssl_ca_certs=Cargo.toml", false, false),
        ("ssl_check_hostname=true&ssl_ca_certs=Cargo.toml", true, false),
        ("ssl_check_hostname=&ssl_ca_certs=Cargo.toml", true, false),
        ("ssl_ca_certs=Cargo.toml", true, false),
        ("ssl_check_hostname=false", true, true),
    ] {
        let Address { tls, warning, .. } = parse(&format!("rediss://h?{query}"));
        assert_eq!((tls.is_some_and(|tls| tls.names.is_some()), warning.is_some()), (checks_name, warns), "{query}");
    }
}

#[test]
fn an_address_is_shown_without_its_secrets() {
    for (url, expected) in [
        ("redis://ada:x@h/2?ssl=true", "rediss://h:6379/2"),
        ("unix:///run/redis.sock?password=x&db=1", "unix:///run/redis.sock?db=1"),
        ("redis+sentinel://:x@a,b/main?sentinel_password=x", "redis+sentinel://a:26379,b:26379/main"),
        ("rediss+cluster://:x@[::1]:7000", "rediss+cluster://[::1]:7000"),
    ] {
        assert_eq!(parse(url).to_string(), expected);
    }
}

#[test]
fn a_safety_option_without_effect_causes_a_warning() {
    for (url, part) in [
        ("redis://h?TLS=true&sslmode=prefer", "does not use TLS and ignores TLS, sslmode;"),
        ("unix:///run/redis.sock?tls=true", "does not use TLS and ignores tls;"),
        ("rediss://h?ssl_ca_path=/a&ssl_min_version=772", "ignores ssl_ca_path, ssl_min_version;"),
        ("rediss://h?ssl_ca_certs=Cargo.toml&ssl_cert_reqs=none", "ignores ssl_ca_certs;"),
    ] {
        assert!(parse(url).warning.is_some_and(|warning| warning.contains(part)), "{url}");
    }
    for url in ["redis://h?tls=false&socket_timeout=5", "rediss://h?tls={}&ssl_cert_reqs=required"] {
        assert_eq!(parse(url).warning, None);
    }
}

#[test]
fn sentinels_have_a_login_of_their_own() {
    let address = parse("redis+sentinel://:a@h/main?sentinel_password=b");
    assert_eq!(address.kind, Kind::Sentinel("main".to_owned()));
    assert_eq!((address.login.text.as_deref(), address.sentinel_login.text.as_deref()), (Some("a"), Some("b")));
}

#[test]
fn a_wrong_address_says_what_to_write_and_hides_the_password() {
    for (url, expected) in [
        ("localhost:6379", "has no scheme; write redis://host:6379/0"),
        ("http://:hidden@h", "has an unknown scheme; write redis://"),
        ("sentinel://:hidden@h", "redis+sentinel://host:26379"),
        ("redis://:hidden", "write / as %2F"),
        ("redis://:hid/den@h", "write / as %2F"),
        ("redis://:123?hidden@h", "write ? as %3F"),
        ("redis://ada:123#hidden=@h?db=1", "# as %23"),
        ("redis://hidden@h", "write user:password@host"),
        ("redis://:hidden@h/first", "has no valid database"),
        ("redis://:hidden@h,i", "write redis+cluster://"),
        ("redis+sentinel://:hidden@h", "has no service"),
        ("redis+cluster://:hidden@h/1", "has a database, but this store supports only database 0"),
        ("redis://:hidden@h?ssl=maybe", "has \"maybe\" as ssl; write true or false"),
        ("rediss://:hidden@h?ssl_check_hostname=maybe", "has \"maybe\" as ssl_check_hostname; write true or false"),
        ("redis+cluster://:hidden@h?join_keys=true", "has join_keys=true, but a cluster"),
        ("redis://:hidden@h?password_file=/dev/null", "has a password and password_file"),
        ("redis://ada@h?password_file=/no/file", "\"/no/file\" as password_file, which cannot be read"),
        ("unix://run/redis.sock?password=hidden", "write unix:///path"),
        ("rediss://:hidden@h?ssl_certfile=/dev/null", "needs both ssl_certfile and ssl_keyfile"),
        ("rediss://:hidden@h?ssl_certfile=Cargo.toml&ssl_keyfile=Cargo.toml", "has no private key"),
        ("rediss://:hidden@h?ssl_ca_certs=/no/file", "\"/no/file\" as ssl_ca_certs, which cannot be read"),
    ] {
        let error = Address::parse(url).map(|_| ()).expect_err(url).to_string();
        assert!(error.contains(expected), "{url}: {error}");
        assert!(!error.contains("hid") && !error.contains("den@"), "{url}: {error}");
    }
}
