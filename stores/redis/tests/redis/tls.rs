//! Connections with TLS.

use crate::{limiter, open, take, until};
use futures_util::future::join_all;
use ratelimit_testkit::free_port;
use ratelimit_testkit::redis::{Server, valkey};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// An authority, and one certificate of it for both the server and the client.
pub(crate) struct Certificates(TempDir);

impl Certificates {
    pub(crate) fn new() -> Certificates {
        let certificates = Certificates(tempfile::tempdir().unwrap());
        std::fs::write(certificates.path("names"), "subjectAltName=IP:127.0.0.1").unwrap();
        certificates.renew();
        certificates
    }

    fn renew(&self) {
        let new = "req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes";
        for arguments in [
            &format!("{new} -x509 -days 2 -subj /CN=test -keyout ca.key -out ca.crt"),
            &format!("{new} -subj /CN=a -keyout a.key -out a.csr"),
            "x509 -req -in a.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 2 -extfile names -out a.crt",
        ] {
            let output = Command::new("openssl").args(arguments.split(' ')).current_dir(&self.0).output();
            assert!(output.is_ok_and(|output| output.status.success()), "openssl {arguments}");
        }
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).to_str().unwrap().to_owned()
    }

    /// Starts a server, and returns its port for TLS too.
    pub(crate) fn serve(&self, program: &str, options: &[&str]) -> (Server, u16) {
        let (port, [authority, certificate, key]) =
            (free_port(), ["ca.crt", "a.crt", "a.key"].map(|name| self.path(name)));
        let files = ["--tls-ca-cert-file", &authority, "--tls-cert-file", &certificate, "--tls-key-file", &key];
        let server = Server::start(program, &[options, &files, &["--tls-port", &port.to_string()]].concat());
        // Once it answers, it listens on both ports.
        server.run("PING");
        (server, port)
    }

    /// Returns the options of an address that name the files.
    pub(crate) fn options(&self) -> String {
        format!("ssl_ca_certs={0}/ca.crt&ssl_certfile={0}/a.crt&ssl_keyfile={0}/a.key", self.0.path().display())
    }
}

#[tokio::test]
#[ignore = "needs valkey"]
async fn the_certificate_of_a_valkey_server_is_checked() {
    let (ours, other) = (Certificates::new(), Certificates::new());
    let (_server, port) = ours.serve(&valkey(), &["--tls-auth-clients", "no"]);
    let remaining = |url: String| take(&open(&url, "tls", "100/360d"), "ada");
    let (url, trust) = (format!("rediss://127.0.0.1:{port}"), format!("ssl_ca_certs={}", ours.path("ca.crt")));
    assert_eq!(remaining(format!("{url}?{trust}")).await, Ok(99));
    assert_eq!(remaining(format!("{url}?ssl_cert_reqs=none")).await, Ok(98));
    assert_eq!(remaining(format!("redis://127.0.0.1:{port}?ssl=true&{trust}")).await, Ok(97));
    for wrong in [format!("{url}?{}", other.options()), format!("rediss://localhost:{port}?{trust}"), url] {
        let error = remaining(wrong.clone()).await.unwrap_err();
        assert!(error.contains("certificate"), "{wrong}: {error}");
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn renewed_certificates_are_used() {
    let certificates = Certificates::new();
    let (server, port) = certificates.serve("redis-server", &[]);
    let counts = open(&format!("rediss://127.0.0.1:{port}?{}", certificates.options()), "tls", "100/360d");
    // More bytes than TLS takes at once.
    let take_all = || join_all((0..2000).map(|key| take(&counts, &key.to_string())));
    assert_eq!(take_all().await, vec![Ok(99); 2000]);
    certificates.renew();
    assert_eq!(server.run(&format!("CONFIG SET tls-cert-file {}", certificates.path("./a.crt"))), "+OK");
    server.run("CLIENT KILL TYPE normal");
    assert_eq!(take_all().await, vec![Ok(98); 2000]);
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_server_without_tls_is_named_as_the_likely_cause() {
    let server = Server::start("redis-server", &[]);
    for scheme in ["rediss", "rediss+cluster"] {
        let limiter = limiter(&format!("{scheme}://127.0.0.1:{}?ssl_cert_reqs=none", server.port), "1/s");
        until("the unanswered handshake is explained", async || {
            let error = limiter.ready(Duration::from_millis(100)).await.unwrap_err();
            error.to_string().contains("write redis instead of rediss")
        })
        .await;
    }
}
