//! Where the counts of a handle are, and how they are opened: at first, and again in the child of a fork.

use crate::registry;
use ratelimit_core::driver::{Backend, Function, Settings, Supervisor};
use ratelimit_core::{Clock, Config, Increments, Limiter, Policy};
use ratelimit_shared::{OpenError, Remote, Store};
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

#[derive(Clone)]
pub(crate) enum Source {
    /// The handles of a process with equal address, name and policies share their state.
    Address(String),
    Folder(PathBuf),
    Store(Arc<dyn Store>),
    /// A function that the caller runs.
    Function,
    /// A store of a binding, such as Redis through the user's client.
    Backend(Arc<OpenBackend>),
}

/// Returns the counts of a name and its policies.
type OpenBackend = dyn Fn(&str, &[Policy]) -> Result<Arc<dyn Backend>, OpenError> + Send + Sync;

/// The limit that is opened.
pub(crate) struct Request<'a> {
    pub(crate) name: &'a str,
    pub(crate) policies: &'a [Policy],
    pub(crate) settings: &'a Settings,
    /// After a fork: the same counts as the parent process has opened them.
    pub(crate) inherited: Option<&'a Arc<dyn Backend>>,
}

impl Source {
    pub(crate) fn open(&self, request: &Request<'_>) -> Result<Supervisor, OpenError> {
        let Request { name, policies, settings, .. } = *request;
        let backend = match self {
            Source::Address(address) => return registry::open(address, request),
            Source::Folder(path) => request.in_folder(path)?,
            Source::Store(store) => request.in_store(&**store)?,
            Source::Backend(open) => open(name, policies)?,
            Source::Function => Arc::new(Function(Arc::new(Increments::new(name, policies)?), Clock::system())),
        };
        Ok(Supervisor::alone(name, policies, backend, settings.clone())?)
    }
}

impl Request<'_> {
    /// Returns the table of `memory://`. Its handles have their own clock and lockout.
    pub(crate) fn config(&self) -> Config {
        let Settings { max_identities, max_waiters, .. } = self.settings;
        Config::with_clock(self.policies, Clock::system()).max_identities(*max_identities).max_waiters(*max_waiters)
    }

    /// Opens a limiter without a store.
    pub(crate) fn alone(&self) -> Result<Arc<Limiter>, OpenError> {
        let mut config = self.config();
        (config.clock, config.lockout_ms) =
            (self.settings.clock.clone().unwrap_or(config.clock), self.settings.lockout_ms);
        Ok(Arc::new(Limiter::from_config(config)?))
    }

    #[cfg_attr(not(feature = "folder"), allow(unused_variables, reason = "nothing is opened"))]
    pub(crate) fn in_folder(&self, path: &Path) -> Result<Arc<dyn Backend>, OpenError> {
        match self.inherited {
            // A child may have given up the rights to open the file again.
            Some(inherited) => Ok(Arc::clone(inherited)),
            #[cfg(feature = "folder")]
            None => ratelimit_host::open_backend(path, self.name, self.policies, self.settings),
            #[cfg(not(feature = "folder"))]
            None => Err(crate::address::missing_feature("folder")),
        }
    }

    pub(crate) fn in_store(&self, store: &dyn Store) -> Result<Arc<dyn Backend>, OpenError> {
        Remote::open(store, self.name, self.policies, Some(runtime))
    }
}

fn runtime() -> tokio::runtime::Handle {
    ratelimit_shared::runtime().handle().clone()
}

/// An address can contain a password, so it is not shown.
impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Source")
    }
}
