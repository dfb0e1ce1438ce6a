//! Parses store URLs. This is the only place that interprets a scheme.

use percent_encoding::percent_decode_str;
use ratelimit_core::driver::without_password;
use ratelimit_shared::{OpenError, Store};
use std::path::PathBuf;
use std::sync::Arc;

/// Whether this system can have a file store. No message recommends one elsewhere.
#[doc(hidden)]
pub const HAS_FILE_STORE: bool = cfg!(all(target_os = "linux", target_endian = "little"));

const EXAMPLES: &str = match HAS_FILE_STORE {
    true => "write memory://, file:///run/app/limits, redis://host:6379, postgres://host/db or cluster://host:7946",
    false => "write memory://, redis://host:6379, postgres://host/db or cluster://host:7946",
};

/// The schemes that libpq, Django and PHP frameworks use.
const POSTGRES: [&str; 4] = ["postgres", "postgresql", "postgis", "pgsql"];

/// The databases for which people write a swap store, by the schemes of SQLAlchemy, Django and `limits`.
const OWN_DATABASES: [&str; 12] = [
    "mysql",
    "mysql2",
    "mysqlgis",
    "mariadb",
    "sqlite",
    "sqlite3",
    "spatialite",
    "mongodb",
    "memcached",
    "memcache",
    "pymemcache",
    "pylibmc",
];

/// The kind of store that a URL names.
#[doc(hidden)]
#[derive(Debug)]
pub enum StoreUrl {
    Memory,
    Folder(PathBuf),
    Redis,
    Postgres,
    Cluster,
}

impl StoreUrl {
    /// Error messages never include a part of the URL that could be a password.
    pub fn parse(text: &str) -> Result<StoreUrl, OpenError> {
        OpenError::check_url_length(text)?;
        let invalid = |what: &str| Err(OpenError::Address(format!("store {what}; {EXAMPLES}")));
        let is_scheme =
            |scheme: &str| scheme.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-._".contains(&byte));
        let url = text.strip_prefix("jdbc:").filter(|url| url.starts_with("postgresql:")).unwrap_or(text);
        let Some((scheme, rest)) = url.split_once("://").filter(|(scheme, _)| is_scheme(scheme)) else {
            return invalid(if text.is_empty() { "is empty" } else { "has no scheme" });
        };
        match scheme.to_ascii_lowercase().as_str() {
            "memory" if rest.is_empty() => Ok(StoreUrl::Memory),
            "memory" => invalid("has text after memory://"),
            "file" if !HAS_FILE_STORE => Err(OpenError::UnsupportedSystem),
            "file" => match percent_decode_str(rest.trim_prefix("localhost")).decode_utf8() {
                Ok(_) if rest.contains('?') => invalid(&format!("is {text:?}, but a folder has no options")),
                Ok(path) if path.starts_with('/') => Ok(StoreUrl::Folder(PathBuf::from(&*path))),
                _ => {
                    let shown = without_password(text);
                    invalid(&format!("is {shown:?}, but a folder needs its whole path, after three slashes"))
                }
            },
            "cluster" => Ok(StoreUrl::Cluster),
            scheme if ["redis", "valkey", "unix"].iter().any(|known| scheme.starts_with(known)) => Ok(StoreUrl::Redis),
            // SQLAlchemy appends its driver, as in `postgresql+psycopg_async`.
            scheme if POSTGRES.contains(&scheme.split_once('+').map_or(scheme, |(name, _)| name)) => {
                Ok(StoreUrl::Postgres)
            }
            // `limits` also has prefixes, as in `async+mongodb`.
            lower if lower.split('+').any(|name| OWN_DATABASES.contains(&name)) => Err(OpenError::Address(format!(
                "store begins with {scheme}://, which is unknown; {EXAMPLES}. In Python, JavaScript and Rust, \
                 a swap store can use this database: see \"Your own database\" in the manual"
            ))),
            _ => invalid(&format!("begins with {scheme}://, which is unknown")),
        }
    }

    /// If `text` is the URL of a file store, prepares its directory without opening a limit, and returns `true`.
    #[cfg(feature = "folder")]
    pub fn prepare_file_store(text: &str) -> Result<bool, OpenError> {
        let StoreUrl::Folder(path) = StoreUrl::parse(text.trim())? else { return Ok(false) };
        ratelimit_host::prepare_directory(&path)?;
        Ok(true)
    }

    /// Creates the remote store for the URL `text`.
    #[cfg_attr(
        not(any(feature = "redis", feature = "postgres", feature = "cluster")),
        allow(unused_variables, reason = "there is none")
    )]
    pub(crate) fn connect(&self, text: &str) -> Result<Arc<dyn Store>, OpenError> {
        match self {
            #[cfg(feature = "redis")]
            StoreUrl::Redis => Ok(Arc::new(ratelimit_redis::Redis::new(text)?)),
            #[cfg(feature = "postgres")]
            StoreUrl::Postgres => Ok(Arc::new(ratelimit_postgres::Postgres::new(text)?)),
            #[cfg(feature = "cluster")]
            StoreUrl::Cluster => {
                let config = ratelimit_cluster::ClusterConfig::from_address(text)?;
                Ok(Arc::new(ratelimit_cluster::Cluster::join(config)?))
            }
            _ => Err(missing_feature(&format!("{self:?}").to_lowercase())),
        }
    }
}

pub(crate) fn missing_feature(feature: &str) -> OpenError {
    OpenError::Unsupported(format!("this store needs the feature \"{feature}\" of the crate ratelimit-any"))
}
