//! A handle in WebAssembly without an operating system. It has `memory://`, and the stores that its binding brings.

use crate::options::Options;
use crate::source::{Request, Source};
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::fmt;
use core::str::FromStr;
use ratelimit_core::driver::{CallError, Limit, OnFailure, Settings, Supervisor};
use ratelimit_core::{Clock, Error, Field, IncrementsError, Limiter, ManualClock, Policy, Records};

/// Has what a process would have: the clock, and the limits in `memory://`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Host {
    clock: Option<Clock>,
    limits: Rc<RefCell<Vec<Entry>>>,
}

type Entry = (String, Arc<Limiter>, Arc<Limit>);

impl Host {
    pub(crate) fn clock(&self) -> Clock {
        self.clock.clone().unwrap_or_else(|| ManualClock::default().into())
    }
}

impl Options {
    /// Sets the system's clock; without it time stands still. Clones of these options share the limits in `memory://`.
    pub fn host(mut self, clock: Clock) -> Options {
        self.host.clock = Some(clock);
        self
    }
}

pub(crate) fn open_address(address: &str, request: &Request<'_>) -> Result<Supervisor, OpenError> {
    if !address.eq_ignore_ascii_case("memory://") {
        return Err(OpenError::Unsupported("the only address in WebAssembly is memory://".into()));
    }
    let mut limits = request.host.limits.borrow_mut();
    let known = limits.iter().find(|(name, counts, _)| name == request.name && counts.policies() == request.policies);
    let (_, counts, limit) = match known {
        Some(entry) => entry.clone(),
        None => {
            limits.retain(is_needed);
            let counts = Arc::new(Limiter::from_config(request.config())?);
            let entry = (request.name.into(), Arc::clone(&counts), request.limit(&*counts)?);
            limits.push(entry.clone());
            entry
        }
    };
    Ok(Supervisor::new(limit, counts, request.settings.clone()))
}

fn is_needed((_, counts, limit): &Entry) -> bool {
    Arc::strong_count(limit) > 1 || counts.len() > counts.sweep()
}

/// Nothing forks here, so a supervisor is never replaced.
pub(crate) struct Stored {
    pub(crate) supervisor: Arc<Supervisor>,
}

impl Stored {
    pub(crate) fn new(supervisor: Arc<Supervisor>, _: Option<Source>) -> Stored {
        Stored { supervisor }
    }

    pub(crate) fn view(&self, policies: &[Policy]) -> Result<Stored, CallError> {
        self.with(|supervisor| Ok(Stored { supervisor: Arc::new(supervisor.with_policies(policies)?) }))
    }

    // Not inlined, so that the code of stores can be split from the module here.
    #[inline(never)]
    pub(crate) fn with<T>(&self, run: impl FnOnce(&Arc<Supervisor>) -> T) -> T {
        run(&self.supervisor)
    }
}

/// A new queue belongs to this process.
pub(crate) fn process_id() -> u32 {
    0
}

pub(crate) fn default_settings() -> Settings {
    Settings::new(|_| {})
}

pub(crate) fn validate(name: &str, policies: &[Policy], max_identities: u64) -> Result<(), OpenError> {
    Records::new(policies)?;
    Field::MaxIdentities.judge(max_identities)?;
    if name.is_empty() { Err(OpenError::EmptyName) } else { Ok(()) }
}

/// What a limiter answers while its store has failed: `allow`, `deny` or `local`.
#[derive(Clone, Copy, Debug)]
pub struct OnStoreError(OnFailure);

impl FromStr for OnStoreError {
    type Err = OpenError;

    fn from_str(text: &str) -> Result<OnStoreError, OpenError> {
        Ok(OnStoreError(match text {
            "allow" => OnFailure::Allow,
            "deny" => OnFailure::Deny,
            "local" => OnFailure::Local,
            _ => return Err(OpenError::UnknownOnStoreError { value: text.into() }),
        }))
    }
}

impl From<OnStoreError> for OnFailure {
    fn from(rule: OnStoreError) -> OnFailure {
        rule.0
    }
}

/// Why a limiter cannot be opened: the cases of `ratelimit-shared` that need no operating system.
#[derive(Debug)]
#[non_exhaustive]
#[allow(missing_docs, reason = "that crate describes them")]
pub enum OpenError {
    Config(Error),
    EmptyName,
    UnknownOnStoreError { value: String },
    Unsupported(String),
    Option(String),
}

impl fmt::Display for OpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OpenError::Config(error) => error.fmt(f),
            OpenError::EmptyName => f.write_str("name is empty; each shared limit needs a name of its own"),
            OpenError::UnknownOnStoreError { value } => {
                write!(f, "on_store_error is \"{value}\", must be allow, deny or local")
            }
            OpenError::Unsupported(text) | OpenError::Option(text) => f.write_str(text),
        }
    }
}

impl From<Error> for OpenError {
    fn from(error: Error) -> OpenError {
        OpenError::Config(error)
    }
}

impl From<IncrementsError> for OpenError {
    fn from(error: IncrementsError) -> OpenError {
        OpenError::Unsupported(error.to_string())
    }
}
