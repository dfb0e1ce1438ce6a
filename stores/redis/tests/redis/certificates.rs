//! Which certificates are accepted. Each way to accept one is also tried with wrong ones.

use crate::{open, take};
use ratelimit_testkit::free_port;
use ratelimit_testkit::redis::{FILE, Server};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{ServerConfig, SupportedProtocolVersion};
use std::io::Write;
use std::ops::Range;
use std::sync::Arc;
use tempfile::NamedTempFile;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

/// Validity periods, in years.
const VALID: Range<i32> = 2000..3000;
const EXPIRED: Range<i32> = 2000..2001;
const FUTURE: Range<i32> = 2999..3000;

/// A certificate and its key, in one PEM file.
struct Identity {
    file: NamedTempFile,
    issuer: Issuer<'static, KeyPair>,
}

impl Identity {
    /// Without an issuer, the certificate is self-signed and marked as a CA, like one from `openssl req -x509`.
    fn new(name: &str, years: Range<i32>, issuer: Option<&Identity>) -> Identity {
        let (mut params, key) = (CertificateParams::new([name.to_owned()]).unwrap(), KeyPair::generate().unwrap());
        params.distinguished_name.push(DnType::CommonName, name);
        (params.not_before, params.not_after) = (date_time_ymd(years.start, 1, 1), date_time_ymd(years.end, 1, 1));
        let certificate = match issuer {
            Some(Identity { issuer, .. }) => params.signed_by(&key, issuer),
            None => {
                params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
                params.self_signed(&key)
            }
        };
        let mut file = NamedTempFile::new().unwrap();
        write!(file, "{}{}", certificate.unwrap().pem(), key.serialize_pem()).unwrap();
        Identity { file, issuer: Issuer::new(params, key) }
    }

    fn path(&self) -> &str {
        self.file.path().to_str().unwrap()
    }

    /// Returns the options of a server that presents this certificate.
    fn options<'a>(&'a self, port: &'a str) -> [&'a str; 8] {
        ["--tls-port", port, "--tls-cert-file", self.path(), "--tls-key-file", self.path(), "--tls-auth-clients", "no"]
    }

    /// Starts Redis with this certificate, and returns its TLS port too.
    fn serve(&self, options: &[&str]) -> (Server, u16) {
        let port = free_port();
        let server = Server::start("redis-server", &[&self.options(&port.to_string()), options].concat());
        // Once it replies, it listens on both ports.
        server.run("PING");
        (server, port)
    }

    /// Starts a TLS proxy to a server, which presents this certificate but signs with the key of `signer`. Redis itself
    /// would not start with the wrong key.
    async fn serve_signed_by(&self, signer: &Identity, version: &'static SupportedProtocolVersion, to: u16) -> u16 {
        #[allow(deprecated, reason = "the store uses this provider too")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let key = provider.key_provider.load_private_key(PrivateKeyDer::from_pem_file(signer.path()).unwrap()).unwrap();
        let pair = CertifiedKey::new(vec![CertificateDer::from_pem_file(self.path()).unwrap()], key);
        let config = ServerConfig::builder_with_provider(provider).with_protocol_versions(&[version]).unwrap();
        let config = config.with_no_client_auth().with_cert_resolver(Arc::new(SingleCertAndKey::from(pair)));
        let (acceptor, listener) =
            (TlsAcceptor::from(Arc::new(config)), TcpListener::bind("127.0.0.1:0").await.unwrap());
        let port = listener.local_addr().unwrap().port();
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                let handshake = acceptor.accept(socket);
                tokio::spawn(async move {
                    let (mut client, mut server) = (handshake.await?, TcpStream::connect(("127.0.0.1", to)).await?);
                    tokio::io::copy_bidirectional(&mut client, &mut server).await
                });
            }
        });
        port
    }
}

/// Asserts that a call succeeds, or that the certificate is rejected for the given reason.
async fn expect(url: &str, expected: Result<(), &str>) {
    match (take(&open(url, "tls", "100/360d"), "ada").await, expected) {
        (Ok(_), Ok(())) => {}
        (Err(error), Err(reason)) if error.contains("invalid peer certificate") && error.contains(reason) => {}
        (found, _) => panic!("{url}: expected {expected:?}, found {found:?}"),
    }
}

/// Asserts that only the owner of a certificate's key is accepted. `url` returns the URL that leads to a port.
async fn expect_key_is_needed(identity: &Identity, url: impl Fn(u16) -> String) {
    let (server, other) = (Server::start("redis-server", &[]), Identity::new("localhost", VALID, None));
    for version in [&TLS12, &TLS13] {
        for (signer, expected) in [(identity, Ok(())), (&other, Err("BadSignature"))] {
            expect(&url(identity.serve_signed_by(signer, version, server.port).await), expected).await;
        }
    }
}

/// A cluster of one node, whose certificate has only the name `localhost`.
struct Seed {
    authority: Identity,
    identity: Identity,
    server: Server,
    port: u16,
}

impl Seed {
    async fn start() -> Seed {
        let (authority, bus) = (Identity::new("authority", VALID, None), free_port().to_string());
        let identity = Identity::new("localhost", VALID, Some(&authority));
        let tls = ["--tls-cluster", "yes", "--tls-ca-cert-file", authority.path()];
        let cluster = ["--cluster-enabled", "yes", "--cluster-port", &bus, "--cluster-announce-ip", "127.0.0.1"];
        let (server, port) = identity.serve(&[&tls[..], &cluster].concat());
        server.run("CLUSTER ADDSLOTSRANGE 0 16383");
        server.wait_for("CLUSTER INFO", "cluster_state:ok").await;
        Seed { authority, identity, server, port }
    }

    /// Makes the slots name a port, and returns the URL of the cluster.
    fn pointing_at(&self, port: u16) -> String {
        assert_eq!(self.server.run(&format!("CONFIG SET cluster-announce-tls-port {port}")), "+OK");
        format!("rediss+cluster://localhost:{}?ssl_ca_certs={}", self.port, self.authority.path())
    }

    /// Asserts the outcome for a node with a certificate for `name` from the cluster's CA.
    async fn expect_node(&self, name: &str, expected: Result<(), &str>) {
        let (_node, port) = Identity::new(name, VALID, Some(&self.authority)).serve(&[]);
        expect(&self.pointing_at(port), expected).await;
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_cluster_node_named_by_ip_may_have_the_name_of_the_seed() {
    let seed = Seed::start().await;
    expect(&seed.pointing_at(seed.port), Ok(())).await;
    for (name, expected) in [("localhost", Ok(())), ("127.0.0.1", Ok(())), ("other.test", Err("not valid for name"))] {
        seed.expect_node(name, expected).await;
    }
    let stranger = Identity::new("stranger", VALID, None);
    for (years, issuer, reason) in [(EXPIRED, &seed.authority, "expired"), (VALID, &stranger, "UnknownIssuer")] {
        let (_node, port) = Identity::new("localhost", years, Some(issuer)).serve(&[]);
        expect(&seed.pointing_at(port), Err(reason)).await;
    }
    expect_key_is_needed(&seed.identity, |port| seed.pointing_at(port)).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn an_announced_hostname_replaces_the_name_of_the_seed() {
    let seed = Seed::start().await;
    assert_eq!(seed.server.run("CONFIG SET cluster-announce-hostname node.test"), "+OK");
    seed.expect_node("node.test", Ok(())).await;
    seed.expect_node("localhost", Err("not valid for name")).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_node_that_is_reported_by_name_or_listed_in_the_url_needs_its_own_name() {
    let seed = Seed::start().await;
    let url = seed.pointing_at(seed.port).replace('?', &format!(",127.0.0.1:{}?", seed.port));
    expect(&url, Err("not valid for name \"127.0.0.1\"")).await;

    seed.server.run("CONFIG SET cluster-announce-hostname localhost cluster-preferred-endpoint-type hostname");
    let (_node, port) = Identity::new("127.0.0.1", VALID, Some(&seed.authority)).serve(&[]);
    // The second seed is down, and only contributes its name.
    let url = seed.pointing_at(port).replace('?', &format!(",127.0.0.1:{}?", free_port()));
    expect(&url, Err("not valid for name \"localhost\"")).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_primary_named_by_ip_may_have_the_name_of_the_sentinel() {
    let authority = Identity::new("authority", VALID, None);
    let own = Identity::new("localhost", VALID, Some(&authority));
    for (name, expected) in [("localhost", Ok(())), ("other.test", Err("not valid for name"))] {
        let (_primary, primary_port) = Identity::new(name, VALID, Some(&authority)).serve(&[]);
        let port = free_port();
        let file = format!(
            "port 0\nbind 127.0.0.1\ntls-replication yes\ntls-ca-cert-file {}\nsentinel monitor main 127.0.0.1 {primary_port} 1\n",
            authority.path()
        );
        let _sentinel = Server::spawn(
            port,
            "redis-server",
            &file,
            &[&[FILE, "--sentinel"], &own.options(&port.to_string())[..]].concat(),
        );
        expect(&format!("rediss+sentinel://localhost:{port}/main?ssl_ca_certs={}", authority.path()), expected).await;
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn without_the_check_of_the_hostname_everything_else_is_checked() {
    let [authority, stranger] = ["authority", "stranger"].map(|name| Identity::new(name, VALID, None));
    let url = |port| format!("rediss://127.0.0.1:{port}?ssl_ca_certs={}&ssl_check_hostname=false", authority.path());
    for (years, issuer, expected) in
        [(VALID, &authority, Ok(())), (EXPIRED, &authority, Err("expired")), (VALID, &stranger, Err("UnknownIssuer"))]
    {
        let (_server, port) = Identity::new("other.test", years, Some(issuer)).serve(&[]);
        expect(&url(port), expected).await;
    }
    expect_key_is_needed(&Identity::new("other.test", VALID, Some(&authority)), url).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_certificate_in_ssl_ca_certs_needs_no_issuer_but_its_name_validity_and_key() {
    let url = |port, trusted: &Identity| format!("rediss://localhost:{port}?ssl_ca_certs={}", trusted.path());
    for issuer in [None, Some(&Identity::new("authority", VALID, None))] {
        for (name, years, expected) in [
            ("localhost", VALID, Ok(())),
            ("other.test", VALID, Err("not valid for name")),
            ("localhost", EXPIRED, Err("expired")),
            ("localhost", FUTURE, Err("not valid yet")),
        ] {
            let identity = Identity::new(name, years, issuer);
            let (_server, port) = identity.serve(&[]);
            expect(&url(port, &identity), expected).await;
        }
        let [trusted, lookalike] = [(); 2].map(|()| Identity::new("localhost", VALID, issuer));
        let (_server, port) = lookalike.serve(&[]);
        expect(&url(port, &trusted), Err("set ssl_ca_certs")).await;
        expect_key_is_needed(&trusted, |port| url(port, &trusted)).await;
    }
}
