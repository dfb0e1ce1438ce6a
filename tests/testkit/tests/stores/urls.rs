//! Properties of the three URL parsers. Nothing here connects.

use proptest::prelude::*;
use proptest::sample::select;
use ratelimit_any::{ClusterConfig, Handle, Store};
use ratelimit_postgres::{Postgres, inspect};
use ratelimit_redis::Redis;

/// A password of any characters, with a marker in the places that a wrong split would expose.
const PASSWORD: &str = r"1?((@|[/?#&]|[:=%,;+ \[\]é]){0,2}s3cr3t([/?#]|[@:&=,1]|%FF){0,2}){1,2}";
const HOST: &str = r"[a-z]{1,8}\.example|192\.0\.2\.[1-9]|\[2001:db8::[1-9a-f]\]";

/// Valid URLs with their descriptions.
const FORMS: &[(&str, &str)] = &[
    ("redis://:PASSWORD@NODE", "redis://NODE"),
    ("valkey://u:PASSWORD@NODE/2?tls=true", "rediss://NODE/2"),
    ("redis://NODE?password=PASSWORD&db=1", "redis://NODE/1"),
    ("rediss+cluster://u:PASSWORD@NODE,NODE", "rediss+cluster://NODE,NODE"),
    ("redis+sentinel://:PASSWORD@NODE/main", "redis+sentinel://NODE/main"),
    ("redis+sentinel://NODE/main?sentinel_password=PASSWORD", "redis+sentinel://NODE/main"),
    ("unix://u:PASSWORD@/run/redis.sock", "unix:///run/redis.sock"),
    ("postgres://u:PASSWORD@NODE/app", "postgres://u@NODE/app"),
    ("postgresql+psycopg_async://u:PASSWORD@NODE,NODE/app?sslmode=require", "postgres://u@NODE,NODE/app"),
    ("jdbc:postgresql://NODE/app?user=u&password=PASSWORD&ssl=true", "postgres://u@NODE/app"),
    ("postgres://u@NODE/app?sslpassword=PASSWORD", "postgres://u@NODE/app"),
    ("cluster://NODE?secret=PASSWORD&name=shop", CLUSTER),
    ("cluster://NODE/?name=shop&key=PASSWORD", CLUSTER),
];
const CLUSTER: &str = r#"ClusterConfig { addresses: ["NODE"], listen: "127.0.0.1:7946", name: "shop", .. }"#;

const MISTAKES: &[&str] = &[
    "redis://NODE?ssl=true?password=PASSWORD",
    "rediss://NODE?ssl_ca_certs=ca.pem;password=PASSWORD",
    "redis://cache&password=PASSWORD",
    "redis://cache:6379,password=PASSWORD",
    "redis+sentinel://NODE/main&password=PASSWORD",
    "unix:///run/redis.sock&password=PASSWORD",
    "redis:/u:PASSWORD@NODE",
    "postgres://NODE/app;password=PASSWORD",
    "postgres://NODE/app?require_auth=md5?password=PASSWORD",
    "postgres:/u:PASSWORD@NODE",
    "cluster://NODE&secret=PASSWORD",
    "cluster://NODE?name=shop;secret=PASSWORD",
    "cluster://NODE?secret:PASSWORD=",
];

/// Returns the description with any warnings, or the error.
fn parse(url: &str) -> Result<String, String> {
    let shown = match url {
        _ if url.starts_with("cluster") => ClusterConfig::from_address(url).map(|config| format!("{config:?}")),
        _ if url.starts_with(['p', 'j']) => {
            Postgres::new(url).map(|it| it.describe() + &inspect::url_warnings(&it).concat())
        }
        _ => Redis::new(url).map(|store| store.describe()),
    };
    shown.map_err(|error| error.to_string())
}

fn escaped(text: &str) -> String {
    let escape = |byte: u8| if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02X}") };
    text.bytes().map(escape).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn an_escaped_password_changes_nothing_else(password in "(?s).{1,12}", host in HOST, port in 1..=u16::MAX) {
        let fill = |form: &str| form.replace("NODE", &format!("{host}:{port}"));
        for (form, description) in FORMS {
            prop_assert_eq!(parse(&fill(form).replace("PASSWORD", &escaped(&password))), Ok(fill(description)));
        }
    }

    #[test]
    fn no_message_shows_a_password(passwords in prop::collection::vec(PASSWORD, 4)) {
        for password in passwords {
            let forms = FORMS.iter().map(|(form, _)| *form).chain(["cluster://u:PASSWORD@NODE"]);
            let unescaped = forms.map(|form| form.replace("PASSWORD", &password));
            let misplaced = MISTAKES.iter().map(|form| form.replace("PASSWORD", &escaped(&password)));
            for url in unescaped.chain(misplaced) {
                let (Ok(shown) | Err(shown)) = parse(&url.replace("NODE", "db.example:7"));
                prop_assert!(!shown.contains("s3cr3t"), "{url}: {shown}");
            }
        }
    }

    #[test]
    fn a_damaged_url_is_accepted_or_gets_advice(at in 0..70usize, cut in 0..9usize, junk in PASSWORD) {
        for (form, _) in FORMS {
            let mut url = form.replace("NODE", "[::1]:7");
            url.replace_range(at.min(url.len())..(at + cut).min(url.len()), &junk);
            if let Err(error) = parse(&url) {
                prop_assert!(error.contains("; ") || error.contains("%FF") || error.contains(", but"), "{url}: {error}");
            }
        }
    }

    #[test]
    fn an_unknown_option_is_ignored_except_by_a_cluster(form in select(FORMS), option in "x_[0-9]{1,4}=[a-z]{0,8}") {
        let url = form.0.replace("NODE", "db.example:7");
        let extended = parse(&format!("{url}{}{option}", if url.contains('?') { '&' } else { '?' }));
        prop_assert_eq!(extended.ok(), parse(&url).ok().filter(|_| !url.starts_with("cluster")));
    }
}

#[test]
fn a_url_has_at_most_64_kb() {
    let errors = |bytes: usize| {
        let padded = |start: &str| format!("{start}{}", "x".repeat(bytes - start.len()));
        [
            Handle::open("5/s", "api", &padded("file://")).map(drop),
            Redis::new(&padded("redis://host/")).map(drop),
            Postgres::new(&padded("postgres://host/app?sslmode=")).map(drop),
            ClusterConfig::from_address(&padded("cluster://host:1?")).map(drop),
        ]
        .map(|result| result.unwrap_err().to_string())
    };
    for error in errors(65_537) {
        assert_eq!(error, "store has 65537 bytes, must be a URL of at most 65536 bytes");
    }
    for error in errors(65_536) {
        assert!(error.len() < 1_100 && !error.contains("at most 65536"), "{} bytes", error.len());
    }
}
