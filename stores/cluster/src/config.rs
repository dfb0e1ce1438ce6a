//! The configuration for joining a cluster.

use crate::net::{CertificateFiles, Certificates, Tls};
use ratelimit_core::driver::without_password;
use ratelimit_core::{DEFAULT_MAX_IDENTITIES, Field};
use ratelimit_shared::OpenError;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use tokio::runtime::Handle;

/// The default listen address, at which the processes of one machine find each other.
const DEFAULT_LISTEN: &str = "127.0.0.1:7946";

/// The configuration for joining a cluster: peers, listen address and authentication.
///
/// ```
/// # use ratelimit_cluster::ClusterConfig;
///
/// let secret = std::env::var("RATELIMIT_SECRET").unwrap_or_else(|_| "0".repeat(64));
/// let config = ClusterConfig::new(["app-0.internal:7946", "app-1.internal:7946"])
///     .listen("0.0.0.0:7946")
///     .secret(secret);
/// ```
#[derive(Clone)]
pub struct ClusterConfig {
    pub(crate) addresses: Vec<String>,
    pub(crate) listen: Option<String>,
    pub(crate) name: String,
    pub(crate) announce: Option<String>,
    pub(crate) secret: Option<Vec<u8>>,
    pub(crate) certificates: Option<Certificates>,
    pub(crate) certificate_files: CertificateFiles,
    pub(crate) insecure: bool,
    pub(crate) max_identities: u64,
    pub(crate) runtime: Option<Handle>,
}

impl fmt::Debug for ClusterConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (ClusterConfig { addresses, name, .. }, listen) = (self, self.listen_or_default());
        let mut shown = f.debug_struct("ClusterConfig");
        shown.field("addresses", addresses).field("listen", &listen).field("name", name).finish_non_exhaustive()
    }
}

impl ClusterConfig {
    /// Creates a configuration from the addresses where peers may listen, each a host name or IP address with a port.
    ///
    /// They are retried continually, so the list may include this process, and peers that are not running yet.
    pub fn new<A: Into<String>>(addresses: impl IntoIterator<Item = A>) -> ClusterConfig {
        ClusterConfig {
            addresses: addresses.into_iter().map(Into::into).collect(),
            listen: None,
            name: "default".into(),
            announce: None,
            secret: None,
            certificates: None,
            certificate_files: CertificateFiles::default(),
            insecure: false,
            max_identities: DEFAULT_MAX_IDENTITIES,
            runtime: None,
        }
    }

    /// Sets the IP address and port to listen on. If the port is taken, the process picks a free one and announces it to
    /// its peers.
    ///
    /// It is required if a peer is neither a loopback address nor `localhost`. Default otherwise: `127.0.0.1:7946`.
    #[must_use]
    pub fn listen(mut self, address: impl Into<String>) -> ClusterConfig {
        self.listen = Some(address.into());
        self
    }

    /// Sets the name of the cluster. Processes with different names do not connect.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> ClusterConfig {
        self.name = name.into();
        self
    }

    /// Sets the IP address and port at which peers reach this process. Only needed behind NAT.
    #[must_use]
    pub fn announce(mut self, address: impl Into<String>) -> ClusterConfig {
        self.announce = Some(address.into());
        self
    }

    /// Sets the cluster's shared secret, at least 32 random bytes. Connections are then authenticated and encrypted
    /// with TLS.
    #[must_use]
    pub fn secret(mut self, secret: impl Into<Vec<u8>>) -> ClusterConfig {
        self.secret = Some(secret.into());
        self
    }

    /// Enables mutual TLS with this process's certificate, its private key and the cluster's CA, in PEM format. Any
    /// process with a certificate from that CA can join.
    ///
    /// These values never change. To follow a renewed certificate, pass `cert_file`, `key_file` and `ca_file` to
    /// [`set`](ClusterConfig::set) instead.
    #[must_use]
    pub fn certificates(
        mut self,
        cert: impl Into<Vec<u8>>,
        key: impl Into<Vec<u8>>,
        ca: impl Into<Vec<u8>>,
    ) -> ClusterConfig {
        self.certificates = Some(Certificates { cert: cert.into(), key: key.into(), ca: ca.into() });
        self.certificate_files = CertificateFiles::default();
        self
    }

    /// Allows connections to other machines without authentication or encryption.
    ///
    /// Anyone who can reach the port can then read and change all counters.
    #[must_use]
    pub fn insecure(mut self, insecure: bool) -> ClusterConfig {
        self.insecure = insecure;
        self
    }

    /// Sets the maximum number of keys per limiter while this process is the leader. Default:
    /// [`DEFAULT_MAX_IDENTITIES`]. Use the same value in all processes.
    #[must_use]
    pub fn max_identities(mut self, max_identities: u64) -> ClusterConfig {
        self.max_identities = max_identities;
        self
    }

    /// Sets the tokio runtime for the connections. By default they run on a dedicated thread, because peers consider a
    /// process lost if its runtime is too busy to respond.
    #[must_use]
    pub fn runtime(mut self, runtime: Handle) -> ClusterConfig {
        self.runtime = Some(runtime);
        self
    }

    /// Validates the configuration. Returns the listen address, the announced address and the TLS settings.
    pub(crate) fn check(&self) -> Result<(SocketAddr, Option<SocketAddr>, Option<Tls>), OpenError> {
        let invalid = |text: String| Err(OpenError::Address(text));
        Field::MaxIdentities.judge(self.max_identities)?;
        let (listen, announce) = (ip("listen", self.listen_or_default())?, self.announce.as_deref());
        let announce = announce.map(|address| ip("announce", address)).transpose()?;
        if self.name.is_empty() || self.name.len() > 256 {
            return invalid(format!("name has {} bytes; write 1 to 256, such as \"shop\"", self.name.len()));
        }
        for address in &self.addresses {
            let port =
                address.rsplit_once(':').filter(|(host, _)| !host.is_empty()).map(|(_, port)| port.parse::<u16>());
            if !matches!(port, Some(Ok(1..))) {
                let address = without_password(address);
                return invalid(format!(
                    "addresses contains {address:?}; write a name or an IP address with a port, such as \"app-0.internal:7946\""
                ));
            }
        }
        let tls = match (&self.secret, &self.certificates) {
            (Some(_), Some(_)) => return invalid("secret and certificates are both set; use one of them".into()),
            (Some(secret), None) => Some(Tls::with_secret(secret)?),
            (None, Some(files)) => Some(Tls::with_certificates(files)?),
            (None, None) => None,
        };
        if tls.is_some() || self.insecure {
            self.require_listen()?;
            return Ok((listen, announce, tls));
        }
        let help = "without a secret only addresses of this machine are allowed, such as 127.0.0.1:7946; \
                    set a secret of at least 32 random bytes";
        if !listen.ip().is_loopback() {
            return invalid(format!("listen is {listen}, but {help}"));
        }
        // Names are checked when they are resolved.
        let far = self.addresses.iter().find(|address| {
            address.parse::<SocketAddr>().is_ok_and(|address| !address.ip().to_canonical().is_loopback())
        });
        match far {
            Some(address) => invalid(format!("addresses contains {address}, but {help}")),
            None => Ok((listen, announce, tls)),
        }
    }

    fn listen_or_default(&self) -> &str {
        self.listen.as_deref().unwrap_or(DEFAULT_LISTEN)
    }

    /// Other machines cannot reach the default address, so each would allow the full limit. Names are not resolved,
    /// because the result could change after the start.
    fn require_listen(&self) -> Result<(), OpenError> {
        match self.addresses.iter().find(|address| !is_loopback(address)) {
            Some(address) if self.listen.is_none() => Err(OpenError::Address(format!(
                "listen is not set, but addresses contains {:?}, and other machines cannot reach the default; \
                 set listen to \"0.0.0.0:7946\", or to {DEFAULT_LISTEN:?} if no other machine connects to this one",
                without_password(address)
            ))),
            _ => Ok(()),
        }
    }
}

/// Returns whether the host of a peer is a loopback address or `localhost`.
fn is_loopback(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback())
}

/// Reads an IP address with a port. The name `localhost` is allowed.
fn ip(field: &str, address: &str) -> Result<SocketAddr, OpenError> {
    let local = address.strip_prefix("localhost:").map(|port| format!("127.0.0.1:{port}"));
    local.as_deref().unwrap_or(address).parse().map_err(|_| {
        let address = without_password(address);
        OpenError::Address(format!("{field} is {address:?}; write an IP address with a port, such as \"0.0.0.0:7946\""))
    })
}

#[cfg(test)]
mod tests {
    use super::ClusterConfig;

    const SECRET: &str = "an example of a secret, 32 bytes";

    fn error(config: &ClusterConfig) -> String {
        config.check().map(|_| ()).unwrap_err().to_string()
    }

    #[test]
    fn other_machines_need_a_secret() {
        let near = ClusterConfig::new(["127.0.0.1:7946", "[::1]:7946"]);
        near.check().unwrap();
        let listen = near.clone().listen("0.0.0.0:7946");
        assert!(
            error(&listen).starts_with("listen is 0.0.0.0:7946, but without a secret only addresses of this machine")
        );
        let far = ClusterConfig::new(["192.0.2.1:7946"]);
        assert!(error(&far).starts_with("addresses contains 192.0.2.1:7946, but without a secret"));
        for config in [listen, far.listen("0.0.0.0:7946")] {
            config.clone().insecure(true).check().unwrap();
            config.secret(SECRET).check().unwrap();
        }
    }

    #[test]
    fn a_peer_that_may_be_another_machine_needs_listen() {
        let allow_others = |config: ClusterConfig| [config.clone().secret(SECRET), config.insecure(true)];
        for peer in ["192.0.2.1:7946", "[2001:db8::1]:7946", "app-0.internal:7946", "localhost.example:7946"] {
            for config in allow_others(ClusterConfig::new(["localhost:7946", peer])) {
                let expected = format!(
                    "listen is not set, but addresses contains \"{peer}\", and other machines cannot reach the default; \
                     set listen to \"0.0.0.0:7946\", or to \"127.0.0.1:7946\" if no other machine connects to this one"
                );
                assert_eq!(error(&config), expected);
                config.clone().listen("0.0.0.0:7946").check().unwrap();
                config.listen("127.0.0.1:7946").check().unwrap();
            }
        }
        let near = ["127.0.0.2:1", "[::1]:1", "[::ffff:127.0.0.1]:1", "localhost:1", "LOCALHOST:1"];
        for config in allow_others(ClusterConfig::new(near)) {
            assert_eq!(config.check().unwrap().0.to_string(), "127.0.0.1:7946");
        }
        let url = error(&ClusterConfig::new(["redis://:hidden@cache:6379"]).secret(SECRET));
        assert!(url.starts_with("listen is not set") && !url.contains("hidden"), "{url}");
    }

    #[test]
    fn a_wrong_value_is_named() {
        let config = || ClusterConfig::new(["localhost:7946"]);
        for (config, start) in [
            (ClusterConfig::new(["app-0"]), "addresses contains \"app-0\"; write a name or an IP address with a port"),
            (ClusterConfig::new(["app-0:0"]), "addresses contains \"app-0:0\""),
            (config().listen("7946"), "listen is \"7946\"; write an IP address with a port"),
            (config().announce("app-0:7946"), "announce is \"app-0:7946\""),
            (config().name(""), "name has 0 bytes"),
            (config().secret("short"), "secret has 5 bytes, but needs at least 32"),
            (config().certificates("", "", ""), "cert cannot be used: it has no certificate in PEM format"),
            (config().secret(SECRET).certificates("", "", ""), "secret and certificates are both set"),
            (config().max_identities(0), "max_identities"),
        ] {
            let error = error(&config);
            assert!(error.starts_with(start), "{error}");
        }
        assert!(!format!("{:?}", config().secret(SECRET)).contains(SECRET));
    }
}
