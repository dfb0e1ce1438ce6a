//! The limiters of one JavaScript thread, by number, and the functions that JavaScript can call.

use crate::call::{
    Decide, answer, check_all, check_at, key, max_waiters, now, peek_at, remaining_at, utf8, write_stats,
};
use crate::counting::Counting;
use crate::failure::Failure;
use crate::folder::{self, Limiter};
use crate::http::{self, Http};
use crate::number::{checked, index, shown, whole};
use crate::registry::Registry;
use crate::remote::Remotes;
use crate::slots::{ANSWER, BATCH, COST, COUNT, LIMITER, LIST, NOW, Slots};
use crate::verb::Verb;
#[cfg(feature = "std")]
use crate::waiting::Listener;
use crate::waiting::Waiters;
use crate::{decision, pack, policy};
use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use ratelimit_core::{Config, Error, Field, KeyRef, ManualClock, Policy};

/// Fields by number.
pub(crate) const FIELDS: [Field; 10] = [
    Field::Limit,
    Field::Capacity,
    Field::WindowMs,
    Field::Refill,
    Field::RefillPeriodMs,
    Field::Cost,
    Field::NowMs,
    Field::MaxIdentities,
    Field::Policies,
    Field::Ms,
];

/// Stores the limiters of one JavaScript thread and runs its calls.
#[derive(Debug, Default)]
pub struct Engine {
    limiters: Registry<Arc<Limiter>>,
    http: Http,
    counting: Counting,
    waiters: Option<Waiters>,
    remotes: Option<Remotes>,
    /// The text that the last verb returned.
    said: String,
    /// The bytes of the limiter that was saved last.
    saved: Vec<u8>,
    /// The clock of limiters that get the time with each call. Only `save` reads it.
    given: Option<ManualClock>,
    failure: Option<Box<Failure>>,
}

impl Engine {
    /// Creates an engine without limiters. This allocates nothing.
    #[must_use]
    pub const fn new() -> Engine {
        Engine {
            limiters: Registry::new(),
            http: Http::new(),
            counting: Counting::new(),
            waiters: None,
            remotes: None,
            said: String::new(),
            saved: Vec::new(),
            given: None,
            failure: None,
        }
    }

    /// Runs a verb with the bytes and the numbers in the slots, and writes the result there. The first number is -1 if
    /// it failed.
    #[inline(always)]
    pub fn run(&mut self, verb: Verb, bytes: &[u8], slots: &mut Slots) {
        let answer = self.run_verb(verb, bytes, slots);
        self.answer(answer, slots);
    }

    /// Does the same for [`Verb::CheckMany`], with keys that are already separate.
    #[inline(always)]
    pub fn check_many(&mut self, keys: &[&[u8]], slots: &mut Slots) {
        let answer = self.check_each(keys, slots, check_at);
        self.answer(answer, slots);
    }

    #[inline(always)]
    fn answer(&mut self, answer: Result<f64, Box<Failure>>, slots: &mut Slots) {
        match answer {
            Ok(answer) => slots[ANSWER] = answer,
            Err(failure) => self.fail_with(failure, slots),
        }
    }

    /// Stores a failure and sets the result to -1.
    pub fn fail(&mut self, failure: Failure, slots: &mut Slots) {
        self.fail_with(Box::new(failure), slots);
    }

    #[cold]
    fn fail_with(&mut self, failure: Box<Failure>, slots: &mut Slots) {
        slots[ANSWER] = -1.0;
        self.failure = Some(failure);
    }

    /// Returns the last failure, in [lines](Failure::lines).
    #[must_use]
    #[inline(never)]
    pub fn failure(&self) -> String {
        self.failure.as_ref().map(|failure| failure.lines()).unwrap_or_default()
    }

    /// Returns whether [`listen`](Engine::listen) was called.
    #[cfg(feature = "std")]
    #[must_use]
    pub fn has_listener(&self) -> bool {
        self.waiters.as_ref().is_some_and(Waiters::has_listener)
    }

    /// Sets the function that other threads call when this thread has to run [`Verb::Woken`] and [`Verb::Answered`].
    #[cfg(feature = "std")]
    pub fn listen(&mut self, listener: impl Fn() + Send + Sync + 'static) {
        let listener = Arc::new(listener);
        self.waiters.get_or_insert_default().listen(Arc::clone(&listener) as Listener);
        self.remotes.get_or_insert_default().listen(listener);
    }

    /// Returns the text of the last verb that has one.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.said
    }

    /// Returns the bytes of the limiter that was saved last.
    #[must_use]
    pub fn saved(&self) -> &[u8] {
        &self.saved
    }

    #[inline(always)]
    fn run_verb(&mut self, verb: Verb, bytes: &[u8], slots: &mut Slots) -> Result<f64, Box<Failure>> {
        match verb {
            Verb::Check => self.decide(bytes, slots, check_at),
            _ => self.run_other_verb(verb, bytes, slots, [check_at, peek_at, remaining_at]),
        }
    }

    #[inline(never)]
    fn run_other_verb(
        &mut self,
        verb: Verb,
        bytes: &[u8],
        slots: &mut Slots,
        [check_at, ask_at @ ..]: [Decide; 3],
    ) -> Result<f64, Box<Failure>> {
        match verb {
            Verb::CheckMany => self.check_each(&pack::list(bytes, slots)?, slots, check_at),
            Verb::Make => self.make(policy::read(slots)?, slots),
            Verb::MakeFromText => self.make(Policy::parse_stack(utf8(bytes)?)?, slots),
            Verb::Open => self.open(slots),
            Verb::OpenFolder => {
                self.said.clear();
                let opened = folder::open(limiter(&self.limiters, slots)?, bytes, slots, &mut self.said)?;
                self.limiters.remove(index(slots[LIMITER]));
                Ok(self.add(opened))
            }
            Verb::Free => Ok(u8::from(self.limiters.remove(index(slots[LIMITER]))).into()),
            Verb::Now => Ok(shown(folder::system_ms())),
            Verb::Refuse => {
                let field = *FIELDS.get(index(slots[COUNT])).ok_or_else(|| Failure::bug("a field is none"))?;
                let shown = utf8(bytes)?;
                let whole = slots[COST] == 1.0;
                Err(if whole { Error::out_of_range(field, shown) } else { Error::not_an_integer(field, shown) }.into())
            }
            Verb::MakeCounts => self.counting.make(utf8(bytes)?, limiter(&self.limiters, slots)?.policies()),
            Verb::Hit => {
                let mut joined = None;
                self.counting.hit(key(bytes, slots, &mut joined)?, slots, &mut self.said)
            }
            Verb::DecideCount => Ok(answer(&self.counting.decide(slots)?, slots)),
            Verb::FreeCounts => Ok(self.counting.free(slots)),
            Verb::OpenStore => {
                let remotes = self.remotes.get_or_insert_default();
                remotes.open(limiter(&self.limiters, slots)?, bytes, slots)
            }
            Verb::Ask | Verb::Ready => {
                let mut joined = None;
                self.remotes.get_or_insert_default().ask(key(bytes, slots, &mut joined)?, slots)
            }
            Verb::Answered => self.remotes.get_or_insert_default().answered(slots, &mut self.said),
            Verb::Cancel | Verb::RunRemote => self.remotes.get_or_insert_default().run(verb, slots),
            Verb::Join => self.remotes.get_or_insert_default().join(bytes, slots),
            Verb::LeaveCluster => self.remotes.get_or_insert_default().leave(slots),
            Verb::Wait | Verb::Poll | Verb::Leave | Verb::Woken => self.run_waiting_verb(verb, bytes, slots),
            Verb::Peek | Verb::Remaining | Verb::Refund | Verb::Reset => {
                let mut joined = None;
                self.run_key_verb(verb, key(bytes, slots, &mut joined)?, slots, ask_at)
            }
            Verb::Save => {
                if !slots[NOW].is_nan() {
                    self.given.get_or_insert_default().set(checked(Field::NowMs, slots[NOW])?)?;
                }
                // The last bytes are freed first.
                self.saved = Vec::new();
                self.saved = folder::core(limiter(&self.limiters, slots)?)?.save();
                Ok(0.0)
            }
            Verb::Restore => {
                let limiter = limiter(&self.limiters, slots)?;
                let restored =
                    folder::core(limiter)?.restore_at(bytes, now(limiter, slots)?).map_err(Failure::Restore)?;
                slots[LIST] = shown(restored.changed_policies as u64);
                Ok(shown(restored.keys))
            }
            Verb::Sweep
            | Verb::Size
            | Verb::Stats
            | Verb::Clear
            | Verb::Close
            | Verb::MaxIdentities
            | Verb::Policies
            | Verb::Share => run_limiter_verb(verb, limiter(&self.limiters, slots)?, slots),
            _ => self.run_http_verb(verb, bytes, slots),
        }
    }

    fn run_key_verb(
        &self,
        verb: Verb,
        key: KeyRef<'_>,
        slots: &mut Slots,
        [peek_at, remaining_at]: [Decide; 2],
    ) -> Result<f64, Box<Failure>> {
        let limiter = self.limiter(slots)?;
        if verb == Verb::Reset {
            return Ok(u8::from(limiter.reset(key)).into());
        }
        let decision = match verb {
            Verb::Refund => Some(decision::given(slots)?),
            _ => None,
        };
        let now = now(limiter, slots)?;
        Ok(match (verb, decision) {
            (_, Some(decision)) => limiter.refund_at(key, &decision, now)?.into(),
            (Verb::Remaining, _) => remaining_at(limiter, key, now, 0, slots)?,
            _ => peek_at(limiter, key, now, checked(Field::Cost, slots[COST])?, slots)?,
        })
    }

    /// Runs a verb about a call that waits.
    fn run_waiting_verb(&mut self, verb: Verb, bytes: &[u8], slots: &mut Slots) -> Result<f64, Box<Failure>> {
        let waiters = self.waiters.get_or_insert_default();
        if verb == Verb::Woken {
            return Ok(waiters.woken(slots));
        }
        if verb == Verb::Leave {
            // The permits are given back at this time.
            if !slots[NOW].is_nan() {
                self.given.get_or_insert_default().set(checked(Field::NowMs, slots[NOW])?)?;
            }
            return Ok(waiters.leave(self.limiters.get(index(slots[LIMITER])), slots));
        }
        let limiter = limiter(&self.limiters, slots)?;
        let now_ms = now(limiter, slots)?;
        if verb == Verb::Poll {
            return waiters.poll(limiter, now_ms, slots);
        }
        let mut joined = None;
        waiters.start(limiter, key(bytes, slots, &mut joined)?, now_ms, slots)
    }

    fn run_http_verb(&mut self, verb: Verb, bytes: &[u8], slots: &Slots) -> Result<f64, Box<Failure>> {
        self.said.clear();
        match verb {
            Verb::PoliciesText => {
                for policy in limiter(&self.limiters, slots)?.policies() {
                    self.said.push_str(if self.said.is_empty() { "" } else { "; " });
                    // Writing to a String cannot fail.
                    let _ = policy.write_to(&mut self.said);
                }
                Ok(0.0)
            }
            Verb::MakeClient => self.http.make_client(bytes, slots),
            Verb::Client => self.http.client(bytes, slots, &mut self.said),
            Verb::Header => http::header(bytes, slots, &mut self.said),
            Verb::MakeTerms => {
                let limiter = Arc::clone(self.limiter(slots)?);
                self.http.make_terms(limiter.policies(), bytes, slots)
            }
            Verb::Respond => self.http.respond(bytes, slots, &mut self.said),
            Verb::MissingKey => Http::missing_key(bytes, slots, &mut self.said),
            Verb::Refunds => Http::refunds(slots),
            Verb::FreeHttp => Ok(self.http.free(slots)),
            _ => Err(Failure::bug("a verb is done elsewhere")),
        }
    }

    /// Calls one of core's functions that decide.
    #[inline(always)]
    fn decide(&self, bytes: &[u8], slots: &mut Slots, decide: Decide) -> Result<f64, Box<Failure>> {
        let mut joined = None;
        let key = key(bytes, slots, &mut joined)?;
        let limiter = self.limiter(slots)?;
        let now = now(limiter, slots)?;
        Ok(decide(limiter, key, now, checked(Field::Cost, slots[COST])?, slots)?)
    }

    /// Checks each key at the same time. The decisions are in the list of the slots.
    #[inline(never)]
    fn check_each(&self, keys: &[&[u8]], slots: &mut Slots, check_at: Decide) -> Result<f64, Box<Failure>> {
        let limiter = self.limiter(slots)?;
        if keys.len() > BATCH {
            return Err(Failure::bug("a batch is too long"));
        }
        let now = now(limiter, slots)?;
        let cost = checked(Field::Cost, slots[COST])?;
        check_all(limiter, keys, now, cost, slots, check_at)?;
        Ok(0.0)
    }

    #[inline(always)]
    fn limiter(&self, slots: &Slots) -> Result<&Arc<Limiter>, Box<Failure>> {
        limiter(&self.limiters, slots)
    }

    fn make(&mut self, policies: Vec<Policy>, slots: &Slots) -> Result<f64, Box<Failure>> {
        let given = self.given.get_or_insert_default();
        let clock = if slots[NOW].is_nan() { folder::clock(given) } else { given.clone().into() };
        let mut config = Config::with_clock(policies, clock);
        if !slots[COST].is_nan() {
            config = config.max_identities(whole(Field::MaxIdentities, slots[COST])?);
        }
        if let Some(max_waiters) = max_waiters(slots) {
            config = config.max_waiters(max_waiters);
        }
        Ok(self.add(folder::in_memory(config)?))
    }

    #[allow(clippy::arc_with_non_send_sync, reason = "without std there is one thread")]
    fn add(&mut self, limiter: Limiter) -> f64 {
        self.keep(Arc::new(limiter))
    }

    fn keep(&mut self, limiter: Arc<Limiter>) -> f64 {
        shown(self.limiters.add(limiter) as u64)
    }

    #[cfg(feature = "std")]
    fn open(&mut self, slots: &Slots) -> Result<f64, Box<Failure>> {
        let number = index(slots[COUNT]) as u64;
        crate::share::open(number).map(|limiter| self.keep(limiter)).ok_or_else(|| Failure::NotShared.into())
    }

    #[cfg(not(feature = "std"))]
    fn open(&mut self, _: &Slots) -> Result<f64, Box<Failure>> {
        Err(Failure::OneThread.into())
    }
}

/// Runs a verb about a whole limiter.
fn run_limiter_verb(verb: Verb, limiter: &Arc<Limiter>, slots: &mut Slots) -> Result<f64, Box<Failure>> {
    Ok(match verb {
        Verb::Sweep => shown(limiter.sweep_at(now(limiter, slots)?)?),
        Verb::Size => shown(limiter.len()),
        Verb::Stats => {
            write_stats(&limiter.stats(), slots);
            0.0
        }
        Verb::Clear => {
            limiter.clear();
            0.0
        }
        Verb::Close => {
            limiter.close();
            0.0
        }
        Verb::MaxIdentities => shown(limiter.max_identities()),
        Verb::Policies => policy::write(limiter.policies(), slots),
        _ => share(limiter)?,
    })
}

#[inline(always)]
fn limiter<'a>(limiters: &'a Registry<Arc<Limiter>>, slots: &Slots) -> Result<&'a Arc<Limiter>, Box<Failure>> {
    limiters.get(index(slots[LIMITER])).ok_or_else(Failure::disposed)
}

#[cfg(feature = "std")]
fn share(limiter: &Arc<Limiter>) -> Result<f64, Box<Failure>> {
    Ok(shown(crate::share::share(limiter)))
}

#[cfg(not(feature = "std"))]
fn share(_: &Arc<Limiter>) -> Result<f64, Box<Failure>> {
    Err(Failure::OneThread.into())
}
