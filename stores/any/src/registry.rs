//! The limits that this process has opened by address. Opening one again is a look-up, so a program can do it for each
//! call.

use crate::address::Address;
use crate::options::warn_of_misplaced;
use crate::source::{OpenBackend, Request};
use arc_swap::ArcSwap;
use ratelimit_core::driver::{Backend, Limit, Supervisor};
use ratelimit_core::{Limiter, Policy};
use ratelimit_shared::{OpenError, PerProcess, Store, now_ms};
use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

/// How often unused limits are looked for.
const ROUND_MS: u64 = 1_000;
/// How long a connection or a file stays open after it was found unused. With one round this is 10 s.
const UNUSED_MS: u64 = 9_000;

type Stores = HashMap<String, Arc<dyn Store>>;

static REGISTRY: PerProcess<Mutex<Registry>> = PerProcess::new();
/// A cluster stays until the process ends. The child of a fork keeps it too: it joins by itself, and knows its parent.
static CLUSTERS: LazyLock<ArcSwap<Stores>> = LazyLock::new(ArcSwap::default);

#[derive(Default)]
struct Registry {
    /// By address, name and policies.
    limits: HashMap<(String, String, Vec<Policy>), Entry>,
    servers: Stores,
    round_at_ms: u64,
    has_thread: bool,
}

struct Entry {
    limit: Arc<Limit>,
    /// Nothing after it was closed.
    counts: Option<Counts>,
    unused_since_ms: Option<u64>,
}

enum Counts {
    Memory(Arc<Limiter>),
    Outside { backend: Arc<dyn Backend>, _store: Option<Arc<dyn Store>> },
}

fn with<T>(run: impl FnOnce(&mut Registry) -> T) -> T {
    run(&mut REGISTRY.get(Mutex::default).lock().unwrap_or_else(PoisonError::into_inner))
}

/// Returns a new handle of a limit. With `own` the text is the identity of a binding's store.
pub(crate) fn open(text: &str, own: Option<&dyn OpenBackend>, request: &Request<'_>) -> Result<Supervisor, OpenError> {
    let key = (text.to_owned(), request.name.to_owned(), request.policies.to_vec());
    if let Some(supervisor) = with(|registry| registry.limits.get_mut(&key)?.handle(request)) {
        return Ok(supervisor);
    }
    // Without the lock, because opening can take long and can run the user's code for a warning.
    let counts = match own {
        Some(open) => Counts::Outside { backend: open(request.name, request.policies)?, _store: None },
        None => counts_at(text, request)?,
    };
    let limit = request.limit(&*counts.backend())?;
    Ok(with(|registry| {
        if now_ms() >= registry.round_at_ms {
            registry.close_unused(now_ms());
        }
        let entry = registry.limits.entry(key).or_insert(Entry { limit, counts: None, unused_since_ms: None });
        entry.unused_since_ms = None;
        entry.counts.get_or_insert(counts).handle(&entry.limit, request)
    }))
}

fn counts_at(text: &str, request: &Request<'_>) -> Result<Counts, OpenError> {
    Ok(match Address::parse(text)? {
        Address::Memory => Counts::Memory(Arc::new(Limiter::from_config(request.config())?)),
        Address::Folder(path) => Counts::Outside { backend: request.in_folder(&path)?, _store: None },
        address => {
            if let Address::Redis = address {
                warn_of_misplaced(text, request);
            }
            let store = store(&address, text)?;
            Counts::Outside { backend: request.in_store(&*store)?, _store: Some(store) }
        }
    })
}

/// Returns the one server or cluster of an address.
fn store(address: &Address, text: &str) -> Result<Arc<dyn Store>, OpenError> {
    if let Address::Cluster = address {
        // With the lock, because a process must not join twice.
        return with(|_| {
            if let Some(known) = CLUSTERS.load().get(text) {
                return Ok(Arc::clone(known));
            }
            let (mut clusters, cluster) = (Stores::clone(&CLUSTERS.load()), address.connect(text)?);
            clusters.insert(text.to_owned(), Arc::clone(&cluster));
            CLUSTERS.store(Arc::new(clusters));
            Ok(cluster)
        });
    }
    let server = with(|registry| registry.servers.get(text).cloned()).map_or_else(|| address.connect(text), Ok)?;
    Ok(with(|registry| Arc::clone(registry.servers.entry(text.to_owned()).or_insert(server))))
}

/// Has unused connections and files closed in time. A thread does that, which ends when there are none.
fn close_later() {
    let close = || {
        loop {
            thread::sleep(Duration::from_millis(ROUND_MS));
            let goes_on = with(|registry| {
                registry.has_thread = registry.close_unused(now_ms());
                registry.has_thread
            });
            if !goes_on {
                return;
            }
        }
    };
    with(|registry| {
        registry.has_thread =
            registry.has_thread || thread::Builder::new().name("ratelimit".into()).spawn(close).is_ok();
    });
}

impl Registry {
    /// Closes what has been unused for long, and forgets limits without counts. Returns whether more is to be closed.
    fn close_unused(&mut self, now_ms: u64) -> bool {
        let mut is_more = false;
        self.round_at_ms = now_ms + ROUND_MS;
        self.limits.retain(|_, entry| {
            match &entry.counts {
                _ if Arc::strong_count(&entry.limit) > 1 => return true,
                Some(Counts::Memory(limiter)) => {
                    limiter.sweep();
                    return !limiter.is_empty();
                }
                Some(Counts::Outside { .. }) if now_ms < *entry.unused_since_ms.get_or_insert(now_ms) + UNUSED_MS => {
                    is_more = true;
                    return true;
                }
                _ => entry.counts = None,
            }
            entry.limit.holds_counts()
        });
        self.servers.retain(|_, server| Arc::strong_count(server) > 1);
        is_more
    }
}

impl Entry {
    fn handle(&mut self, request: &Request<'_>) -> Option<Supervisor> {
        self.unused_since_ms = None;
        Some(self.counts.as_ref()?.handle(&self.limit, request))
    }
}

impl Counts {
    fn handle(&self, limit: &Arc<Limit>, request: &Request<'_>) -> Supervisor {
        let mut supervisor = Supervisor::new(Arc::clone(limit), self.backend(), request.settings.clone());
        supervisor.on_drop = matches!(self, Counts::Outside { .. }).then_some(close_later);
        supervisor
    }

    fn backend(&self) -> Arc<dyn Backend> {
        match self {
            Counts::Memory(limiter) => Arc::<Limiter>::clone(limiter),
            Counts::Outside { backend, .. } => Arc::clone(backend),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{UNUSED_MS, with};
    use crate::Handle;
    use ratelimit_shared::now_ms;

    #[test]
    fn a_limit_without_counts_and_without_a_handle_is_forgotten() {
        let open = |name, store| Handle::open("sliding 1/day", name, store).expect("it is valid");
        let names = |after_ms| {
            with(|registry| {
                registry.close_unused(now_ms() + after_ms);
                let mut names: Vec<_> = registry.limits.keys().map(|(_, name, _)| name.clone()).collect();
                names.sort();
                (names.join(" "), registry.servers.len())
            })
        };
        let _held = open("held", "memory://");
        open("counted", "memory://").check("ada").wait();
        drop(open("empty", "memory://"));
        // Opening does not connect.
        #[cfg(feature = "redis")]
        {
            drop(open("server", "redis://127.0.0.1:1"));
            assert_eq!(names(0), ("counted held server".to_owned(), 1));
        }
        assert_eq!(names(UNUSED_MS), ("counted held".to_owned(), 0));
    }
}
