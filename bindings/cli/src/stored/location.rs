//! A store that the CLI can reach, and the reads that need no limiter.

use crate::failure::Failure;
use ratelimit_any::catalog::{Catalog, Entry};
use ratelimit_any::{HAS_FILE_STORE, Options, Policy, Store, StoreUrl, Usage, runtime};
use ratelimit_postgres::{Postgres, inspect};
use ratelimit_redis::Redis;
use std::io;
use std::sync::Arc;

/// Generous, because an operator may have high latency to the store.
pub(super) const DEADLINE_MS: u64 = 5_000;

pub(super) enum Location {
    Redis(Redis),
    Postgres(Postgres),
    #[cfg(all(target_os = "linux", target_endian = "little"))]
    Directory(std::path::PathBuf),
}

impl Location {
    /// `argument` is what errors call the URL.
    pub(super) fn parse(argument: &str, url: &str) -> Result<Location, Failure> {
        let (url, others) = (url.trim(), if HAS_FILE_STORE { ", postgres:// or file://" } else { " or postgres://" });
        let is_scheme = |scheme: &&str| url.to_ascii_lowercase().starts_with(scheme);
        if let Some(scheme) = ["memory://", "cluster://"].into_iter().find(is_scheme) {
            let text = format!("{argument} is {scheme}, which only the service reaches; write redis://{others}");
            return Err(Failure::Usage(text));
        }
        match StoreUrl::parse(url).map_err(Failure::of_opening)? {
            #[cfg(all(target_os = "linux", target_endian = "little"))]
            StoreUrl::Folder(path) => Ok(Location::Directory(path)),
            StoreUrl::Postgres => Ok(Location::Postgres(Postgres::existing(url).map_err(Failure::of_opening)?)),
            _ => Ok(Location::Redis(Redis::new(url).map_err(Failure::of_opening)?)),
        }
    }

    /// Returns options that select this store. `url` is the one that was parsed.
    pub(super) fn options(&self, url: &str) -> Options {
        match self {
            Location::Postgres(postgres) => Options::new().store(Arc::new(postgres.clone())),
            _ => Options::new().address(url),
        }
    }

    /// Returns the catalog's entries for a name, the most recently used first.
    pub(super) fn entries(&self, name: &str) -> io::Result<Vec<Entry>> {
        match self {
            Location::Redis(redis) => wait(redis, ratelimit_redis::catalog::read(redis, name, DEADLINE_MS)),
            Location::Postgres(postgres) => wait(postgres, inspect::read_catalogs(postgres, Some(name), DEADLINE_MS))
                .map(|mut catalogs| Catalog::entries_of(catalogs.pop(), name)),
            #[cfg(all(target_os = "linux", target_endian = "little"))]
            Location::Directory(path) => ratelimit_host::catalog::read(path, name),
        }
    }

    pub(super) fn catalogs(&self) -> io::Result<Vec<Catalog>> {
        match self {
            Location::Redis(redis) => wait(redis, ratelimit_redis::catalog::list(redis, DEADLINE_MS)),
            Location::Postgres(postgres) => wait(postgres, inspect::read_catalogs(postgres, None, DEADLINE_MS)),
            #[cfg(all(target_os = "linux", target_endian = "little"))]
            Location::Directory(path) => ratelimit_host::catalog::list(path),
        }
    }

    /// Reads the usage of all keys. `policies` are those of the limiter and of its view.
    pub(super) fn scan(
        &self,
        name: &str,
        policies: [&[Policy]; 2],
        on_key: impl FnMut(u8, &[u8], Vec<Usage>),
        on_progress: impl FnMut(u64, Option<u64>),
    ) -> io::Result<()> {
        match self {
            Location::Redis(redis) => {
                wait(redis, ratelimit_redis::list::list_keys(redis, name, policies, DEADLINE_MS, on_key, on_progress))
            }
            Location::Postgres(postgres) => {
                wait(postgres, inspect::list_keys(postgres, name, policies, DEADLINE_MS, on_key, on_progress))
            }
            #[cfg(all(target_os = "linux", target_endian = "little"))]
            Location::Directory(path) => {
                ratelimit_host::list_keys(path, name, policies, DEADLINE_MS, on_key, on_progress)
            }
        }
    }
}

fn wait<T>(store: &dyn Store, read: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    runtime()?.block_on(read).map_err(|error| io::Error::other(format!("{}: {error}", store.describe())))
}
