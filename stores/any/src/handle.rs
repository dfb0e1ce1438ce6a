//! The handle as bindings use it. `methods` has what Rust programs call.

use crate::address::Address;
use crate::source::{Request, Source};
use ratelimit_core::driver::{
    Broken, Call, CallError, Capabilities, Member, Operation, Reply, Supervisor, apply_in_memory, wait_in_memory,
};
use ratelimit_core::queue::Permits;
use ratelimit_core::{AsKey, Decision, KeyRef, Limiter, Policy, Stats};
use ratelimit_shared::{PerProcess, Shared, process_id};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, mem};

/// A rate limiter in any store. A clone is the same handle.
///
/// While the store is busy, a limiter in this process decides. While it has failed,
/// [`on_store_error`](crate::Options::on_store_error) does. Both are counted in [`stats`](Handle::stats) and logged. A
/// handle works in the child of a fork too.
#[derive(Clone)]
pub struct Handle(Kind);

#[derive(Clone)]
enum Kind {
    Memory(Arc<Limiter>),
    Stored(Arc<Stored>),
}

struct Stored {
    supervisor: Arc<Supervisor>,
    /// For a view: the handle that it was made from.
    original: Option<Arc<Stored>>,
    /// The process that has opened it.
    process: u32,
    /// Nothing for a limiter that the user has opened in another way.
    source: Option<Source>,
    /// Replaces the supervisor after a fork. Other threads may have held its locks, and its connections are the parent's.
    in_child: PerProcess<Supervisor>,
    /// A pointer, so that the linker can leave the stores out of a program that opens none.
    open_again: fn(&Stored, &Source) -> Supervisor,
}

#[doc(hidden)]
impl Handle {
    pub(crate) fn stored(supervisor: Arc<Supervisor>, source: Option<Source>) -> Handle {
        Handle(Kind::Stored(Arc::new(Stored {
            supervisor,
            original: None,
            process: process_id(),
            source,
            in_child: PerProcess::new(),
            open_again: Stored::open_again,
        })))
    }

    /// Returns the limiter if it has no store. A check calls it directly.
    #[inline(always)]
    #[must_use]
    pub fn memory(&self) -> Option<&Limiter> {
        match &self.0 {
            Kind::Memory(limiter) => Some(limiter),
            Kind::Stored(_) => None,
        }
    }

    /// Begins an operation. `at_ms` replaces the store's clock.
    pub fn start(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Call<Result<Reply, CallError>> {
        match &self.0 {
            Kind::Memory(limiter) => Call::done(apply_in_memory(limiter, operation, at_ms).map_err(CallError::from)),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.start(operation, at_ms)),
        }
    }

    /// Begins a valid operation that fails if its store does.
    pub fn start_strict(&self, operation: Operation<KeyRef<'_>>) -> Call<Result<Reply, CallError>> {
        match &self.0 {
            Kind::Memory(_) => self.start(operation, None),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.start_strict(operation)),
        }
    }

    /// Begins a check, or without `take` a peek.
    pub fn decide(
        &self,
        key: KeyRef<'_>,
        cost: u64,
        take: bool,
        at_ms: Option<u64>,
    ) -> Call<Result<Decision, CallError>> {
        let call = Call::or_error(|| Ok(self.start(Operation::decide(key, cost, take, at_ms)?, at_ms)));
        call.map(|reply| reply.map(Reply::decision))
    }

    /// Begins to check each key in order.
    pub fn start_many<K: AsKey>(
        &self,
        keys: &[K],
        cost: u64,
        at_ms: Option<u64>,
    ) -> Call<Result<Vec<Decision>, CallError>> {
        match &self.0 {
            Kind::Memory(limiter) => {
                let (now_ms, mut decisions) =
                    (at_ms.unwrap_or_else(|| limiter.now_ms()), Vec::with_capacity(keys.len()));
                let checked = limiter.check_each_at(keys, now_ms, cost, |decision| decisions.push(decision));
                Call::done(checked.map(|()| decisions).map_err(CallError::from))
            }
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.start_many(keys, cost, at_ms)),
        }
    }

    /// Begins to wait for permits. The call has its place in the queue when this returns.
    pub fn wait(&self, key: KeyRef<'_>, cost: u64, timeout: Option<Duration>) -> Call<Result<Decision, CallError>> {
        match &self.0 {
            Kind::Memory(limiter) => {
                limiter.queue().enter_process(process_id());
                wait_in_memory(limiter, key, cost, timeout)
            }
            Kind::Stored(stored) => stored.with(|supervisor| {
                supervisor.queue().enter_process(process_id());
                supervisor.wait(key, cost, timeout)
            }),
        }
    }

    /// Begins to wait until a write has worked.
    pub fn start_ready(&self, timeout: Option<Duration>) -> Call<Result<(), CallError>> {
        match &self.0 {
            Kind::Memory(_) => Call::done(Ok(())),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.start_ready(timeout)),
        }
    }

    #[must_use]
    pub fn capabilities(&self) -> Capabilities {
        match &self.0 {
            Kind::Memory(limiter) => Capabilities::Direct { max_identities: limiter.max_identities() },
            Kind::Stored(stored) => stored.supervisor.capabilities(),
        }
    }

    /// Returns whether both are known to have the same counts.
    #[must_use]
    pub fn shares_counts_with(&self, other: &Handle) -> bool {
        match (&self.0, &other.0) {
            (Kind::Memory(own), Kind::Memory(its)) => own.shares_counts_with(its),
            (Kind::Stored(own), Kind::Stored(its)) => own.with(|own| its.with(|its| own.shares_counts_with(its))),
            _ => false,
        }
    }

    /// Returns whether other processes can share the counts.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        matches!(&self.0, Kind::Stored(stored) if stored.is_shared())
    }

    /// Returns why a copy of the options in another process is not this limiter, if that is so.
    #[must_use]
    pub fn why_not_portable(&self) -> Option<&'static str> {
        let in_memory = Some("its counts are in the memory of this process");
        let Kind::Stored(stored) = &self.0 else { return in_memory };
        match &stored.source {
            Some(Source::Folder(_)) => None,
            Some(Source::Address(text)) => match Address::parse(text).ok()? {
                Address::Memory => in_memory,
                Address::Folder(_) | Address::Redis => None,
                Address::Cluster => Some("each process joins a cluster by itself"),
            },
            Some(Source::Store(_)) | None => Some("its store is an object of this process, such as a cluster"),
            Some(Source::Function | Source::Backend(_)) => Some("its store is a function of this process"),
        }
    }
}

impl Handle {
    /// Does the same as [`with_limits`](Handle::with_limits), for policies.
    ///
    /// # Errors
    /// If a number is out of range, or more than the limits of windows differs.
    pub fn with_policies(&self, policies: &[Policy]) -> Result<Handle, CallError> {
        let original = match &self.0 {
            Kind::Memory(limiter) => return Ok(Arc::new(limiter.with_policies(policies)?).into()),
            Kind::Stored(stored) => stored.original.as_ref().unwrap_or(stored),
        };
        Ok(Handle(Kind::Stored(Arc::new(Stored {
            supervisor: Arc::new(original.with(|supervisor| supervisor.with_policies(policies))?),
            original: Some(Arc::clone(original)),
            process: process_id(),
            source: original.source.clone(),
            in_child: PerProcess::new(),
            open_again: original.open_again,
        }))))
    }

    /// Returns the decisions of this handle, counted since it was opened.
    #[must_use]
    pub fn stats(&self) -> Stats {
        match &self.0 {
            Kind::Memory(limiter) => limiter.stats(),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.stats()),
        }
    }

    /// Ends the waiting calls of this handle, and lets later ones fail at once. All other calls go on.
    pub fn close(&self) {
        match &self.0 {
            Kind::Memory(limiter) => limiter.close(),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.close()),
        }
    }

    /// Returns the name. It is empty for a limiter without a store.
    #[must_use]
    pub fn name(&self) -> &str {
        match &self.0 {
            Kind::Memory(_) => "",
            Kind::Stored(stored) => stored.supervisor.name(),
        }
    }

    /// Returns the policies. A decision's `policy` is an index into them.
    #[must_use]
    pub fn policies(&self) -> &[Policy] {
        match &self.0 {
            Kind::Memory(limiter) => limiter.policies(),
            Kind::Stored(stored) => stored.supervisor.policies(),
        }
    }
}

#[doc(hidden)]
impl Member for Handle {
    fn policies(&self) -> &[Policy] {
        self.policies()
    }

    fn time_ms(&self) -> u64 {
        match &self.0 {
            Kind::Memory(limiter) => limiter.time_ms(),
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.time_ms()),
        }
    }

    fn shares_counts_with(&self, other: &Handle) -> bool {
        self.shares_counts_with(other)
    }

    fn only_counts(&self) -> bool {
        self.capabilities() == Capabilities::OnlyCounts
    }

    fn can_release(&self, key: KeyRef<'_>) -> bool {
        match &self.0 {
            Kind::Memory(_) => true,
            Kind::Stored(stored) => stored.with(|supervisor| supervisor.backend().can_release(key)),
        }
    }

    fn start(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Call<Result<Reply, CallError>> {
        self.start(operation, at_ms)
    }

    fn wait(&self, key: KeyRef<'_>, cost: u64, timeout: Option<Duration>) -> Call<Result<Decision, CallError>> {
        self.wait(key, cost, timeout)
    }
}

impl Stored {
    #[inline]
    fn with<T>(&self, run: impl FnOnce(&Arc<Supervisor>) -> T) -> T {
        match &self.source {
            Some(source) if self.process != process_id() => run(&self.in_child.get(|| (self.open_again)(self, source))),
            _ => run(&self.supervisor),
        }
    }

    #[cold]
    fn open_again(&self, source: &Source) -> Supervisor {
        let parent = &self.supervisor;
        if let Some(original) = &self.original {
            return original.with(|original| original.with_policies(parent.policies())).expect("it was a view before");
        }
        let (name, policies, settings) = (parent.name(), parent.policies(), parent.settings());
        let opened = source.open(&Request { name, policies, settings, inherited: Some(parent.backend()) });
        let child = opened.unwrap_or_else(|error| {
            let broken = Broken { store: parent.backend().describe(), cause: error.to_string() };
            Supervisor::alone(name, policies, Arc::new(broken), settings.clone())
                .expect("the policies were valid before")
        });
        child.inherit(parent);
        child
    }

    fn is_shared(&self) -> bool {
        !matches!(&self.source, Some(Source::Address(text)) if matches!(Address::parse(text), Ok(Address::Memory)))
    }
}

impl Drop for Stored {
    fn drop(&mut self) {
        let is_remote = self.supervisor.capabilities().max_identities().is_none();
        if self.process != process_id() && is_remote {
            // Its connections are those of the parent process, so they are never closed here.
            mem::forget(Arc::clone(&self.supervisor));
        }
    }
}

impl From<Arc<Limiter>> for Handle {
    fn from(limiter: Arc<Limiter>) -> Handle {
        Handle(Kind::Memory(limiter))
    }
}

/// The handle uses the runtime of its caller, as the limiter does.
impl From<&Shared> for Handle {
    fn from(limiter: &Shared) -> Handle {
        Handle::stored(Arc::clone(&limiter.0), None)
    }
}

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Kind::Memory(limiter) => limiter.fmt(f),
            Kind::Stored(stored) => stored.supervisor.fmt(f),
        }
    }
}
