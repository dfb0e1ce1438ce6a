//! The servers, credentials and options of a URL.

use crate::connect::auth::RequiredAuth;
use crate::connect::tls::Security;
use crate::parameters::{Parameters, Reading, SUBJECT, as_boolean, invalid};
use crate::protections;
use ratelimit_shared::OpenError;
use ratelimit_shared::net::File;
use std::sync::Arc;
use std::{fmt, io};
use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, SslMode, SslNegotiation};

/// Where the usual builds of libpq look for the local server.
const LOCAL_HOST: &str = match (cfg!(target_os = "linux"), cfg!(unix)) {
    (true, _) => "/var/run/postgresql",
    (false, true) => "/tmp",
    (false, false) => "localhost",
};

const COMMIT_MODES: [&str; 5] = ["off", "on", "local", "remote_write", "remote_apply"];

#[derive(PartialEq, Eq)]
pub(crate) enum Server {
    /// `host` is the name in the certificate. `address` differs from it only with `hostaddr`.
    Tcp { host: String, address: String, port: u16 },
    /// The path of the socket.
    Unix(String),
}

pub(crate) struct Url {
    pub(crate) servers: Vec<Server>,
    login: Config,
    password_file: Option<File>,
    /// The value of `ratelimit_prepare`, if the URL has one.
    pub(crate) prepares: Option<bool>,
    pub(crate) security: Security,
    pub(crate) synchronous_commit: &'static str,
    /// The same for a transaction that takes or frees a long lease.
    pub(crate) long_lease_commit: &'static str,
    pub(crate) auth: RequiredAuth,
    pub(crate) alternative: Option<Arc<Url>>,
    /// The warnings about settings that may not have the intended effect.
    pub(crate) warnings: Vec<String>,
}

impl Url {
    pub(crate) fn parse(text: &str) -> Result<Url, OpenError> {
        let parameters = Parameters::parse(text, Reading::Literal)?;
        let mut url = Url::new(&parameters)?;
        url.warnings.extend(protections::review(&url, &parameters)?.map(|what| format!("{url} {what}")));
        let other = Parameters::parse(text, Reading::Alternative).ok().filter(|other| *other != parameters);
        let other = other.and_then(|other| Url::new(&other).ok());
        if other.as_ref().is_some_and(|other| other.servers != url.servers) {
            url.warnings.push(format!("{url} has another port in its query, which is tried second; write only one"));
        }
        url.warnings.iter().for_each(|warning| log::warn!(target: "ratelimit", "{warning}"));
        Ok(Url { alternative: other.map(Arc::new), ..url })
    }

    /// Returns the settings for one login. `password_file` is read each time, because a token in it expires.
    pub(crate) fn read_login(&self) -> io::Result<Config> {
        let mut login = self.login.clone();
        if let Some(file) = &self.password_file {
            login.password(file.read_first_line()?);
        }
        Ok(login)
    }

    fn new(parameters: &Parameters) -> Result<Url, OpenError> {
        if parameters.get("service").is_some() {
            return Err(invalid("names a service, but service files are not read; write its host, database and user"));
        }
        let binding = match parameters.choice("channel_binding", &["disable", "prefer", "require"])? {
            Some("disable") => ChannelBinding::Disable,
            Some("require") => ChannelBinding::Require,
            _ => ChannelBinding::Prefer,
        };
        let mut login = Config::new();
        // tokio-postgres gets a stream for which TLS has already been negotiated.
        login.ssl_mode(SslMode::Require).ssl_negotiation(SslNegotiation::Direct).channel_binding(binding);
        login.application_name(parameters.get("application_name").unwrap_or("ratelimit"));
        parameters.get("user").map(|user| login.user(user));
        parameters.get("password").map(|password| login.password(password));
        parameters.get("dbname").map(|database| login.dbname(database));
        parameters.get("options").map(|options| login.options(options));
        // Each transaction sets the mode, which would override that of the session.
        let of_session =
            parameters.commit_option().and_then(|mode| COMMIT_MODES.into_iter().find(|known| *known == mode));
        let commit = parameters.choice("synchronous_commit", &COMMIT_MODES)?.or(of_session);
        let prepares = parameters.get("ratelimit_prepare").map(|text| {
            as_boolean(text).ok_or_else(|| invalid(&format!("has {text:?} as ratelimit_prepare; write on or off")))
        });
        let prepares = prepares.transpose()?;
        let password_file = parameters.get("password_file").map(|path| File::new(SUBJECT, "password_file", path));
        Ok(Url {
            servers: servers(parameters)?,
            login,
            password_file: password_file.transpose()?,
            prepares,
            security: Security::new(parameters, binding == ChannelBinding::Require)?,
            synchronous_commit: commit.unwrap_or("off"),
            long_lease_commit: commit.unwrap_or("local"),
            auth: RequiredAuth::new(parameters)?,
            alternative: None,
            warnings: Vec::new(),
        })
    }
}

fn servers(parameters: &Parameters) -> Result<Vec<Server>, OpenError> {
    let (mut servers, mut addresses) = (Vec::new(), parameters.get("hostaddr").unwrap_or_default().split(','));
    for (host, port) in parameters.hosts()? {
        let address = addresses.next().filter(|address| !address.is_empty());
        let host = Some(host).filter(|host| !host.is_empty()).or(address).unwrap_or(LOCAL_HOST);
        servers.push(match host {
            _ if !host.starts_with('/') => {
                Server::Tcp { host: host.into(), address: address.unwrap_or(host).into(), port }
            }
            _ if host.contains("/.s.PGSQL.") => Server::Unix(host.into()),
            _ => Server::Unix(format!("{}/.s.PGSQL.{port}", host.trim_end_matches('/'))),
        });
    }
    Ok(servers)
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Server::Tcp { host, port, .. } if host.contains(':') => write!(f, "[{host}]:{port}"),
            Server::Tcp { host, port, .. } => write!(f, "{host}:{port}"),
            Server::Unix(path) => f.write_str(&path.replace('/', "%2F")),
        }
    }
}

/// Formats the URL without its password and options. It keeps the user, by which some poolers choose the database.
impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let user = self.login.get_user().map_or_else(String::new, |user| format!("{user}@"));
        let servers = Vec::from_iter(self.servers.iter().map(Server::to_string)).join(",");
        write!(f, "postgres://{user}{servers}/{}", self.login.get_dbname().unwrap_or_default())
    }
}
