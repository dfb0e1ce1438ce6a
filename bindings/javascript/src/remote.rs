//! Limiters in a store at an address, or in a cluster. JavaScript starts a call, and reads its answer later.

use crate::call::{answer, max_waiters, utf8, write_stats};
use crate::decision;
use crate::failure::Failure;
use crate::folder;
use crate::number::{checked, index, shown, whole};
use crate::pack;
use crate::registry::Registry;
use crate::slots::{COST, COUNT, LIMITER, LIST, NOW, Slots};
use crate::verb::Verb;
use crate::waiting::{Listener, timeout};
use log::{Level, LevelFilter, Log, Metadata, Record};
use ratelimit_any::{CallError, Handle, OpenError, Options, Pending, runtime};
use ratelimit_cluster::{Cluster, ClusterConfig};
use ratelimit_core::{Decision, Field, KeyRef};
use std::collections::{HashMap, VecDeque};
use std::fmt;
use std::future::Future;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::task::{Context, Waker};
use std::time::Duration;
use tokio::task::AbortHandle;

/// What [`Verb::Answered`] returns.
const NOTHING: f64 = 0.0;
const DECISION: f64 = 1.0;
const NUMBER: f64 = 2.0;
const WARNING: f64 = 3.0;

/// The limiters of one JavaScript thread over a network, and their calls.
#[derive(Default)]
pub(crate) struct Remotes {
    limiters: Registry<Handle>,
    clusters: Registry<Cluster>,
    /// The number of the last call.
    last: u64,
    /// Calls that can be ended before their answer.
    running: HashMap<u64, (Arc<AtomicBool>, AbortHandle)>,
    answers: Arc<Answers>,
}

/// Answers that JavaScript has not read yet.
#[derive(Default)]
struct Answers {
    state: Mutex<State>,
    listener: OnceLock<Listener>,
}

#[derive(Default)]
struct State {
    events: VecDeque<Event>,
    /// Whether the JavaScript thread has ended.
    has_ended: bool,
}

enum Event {
    Answer(Call, Result<Reply, CallError>),
    /// The number of a call that left a cluster, and whether that was in order.
    Left(u64, bool),
    Warning(String),
}

/// A call that was made, with what is needed to give its permits back.
struct Call {
    number: u64,
    limiter: Handle,
    key: Box<[u8]>,
    is_parts: bool,
    /// Whether its caller has gone. Changes with the lock of the answers only.
    is_gone: Arc<AtomicBool>,
}

enum Reply {
    Decision(Decision),
    Number(f64),
}

impl Call {
    fn key(&self) -> KeyRef<'_> {
        if self.is_parts { KeyRef::parts(&self.key) } else { KeyRef::plain(&self.key) }
    }

    async fn run(&self, request: Request) -> Result<Reply, CallError> {
        let (limiter, key, Request { verb, cost, now_ms, timeout, given }) = (&self.limiter, self.key(), request);
        let done = |()| Reply::Number(0.0);
        Ok(match verb {
            Verb::Check => Reply::Decision(Pending::from(limiter.decide(key, cost, true, now_ms)).await?),
            Verb::Peek => Reply::Decision(limiter.peek_cost(key, cost).await?),
            Verb::Remaining => Reply::Number(limiter.remaining(key).await?.into()),
            Verb::Refund => Reply::Number(limiter.refund(key, &given).await?.into()),
            Verb::Reset => Reply::Number(u8::from(limiter.reset(key).await?).into()),
            Verb::Wait => Reply::Decision(limiter.consume(key, cost, timeout).await?),
            Verb::Clear => limiter.clear().await.map(done)?,
            Verb::Ready => Pending::from(limiter.start_ready(timeout)).await.map(done)?,
            _ => return Err(CallError::Unsupported("a store has no such operation")),
        })
    }

    /// Gives back what a call took whose caller has gone.
    fn give_back(self, reply: Result<Reply, CallError>) {
        if let Ok(Reply::Decision(decision)) = reply
            && decision.is_allowed()
        {
            // If the store cannot do it, the permits stay taken. A task of its own is not ended with the call.
            runtime().spawn(async move { self.limiter.refund(self.key(), &decision).await });
        }
    }
}

/// What a call asks for.
struct Request {
    verb: Verb,
    cost: u64,
    now_ms: Option<u64>,
    timeout: Option<Duration>,
    given: Decision,
}

impl Answers {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds an answer for JavaScript. Returns it if nobody waits for it any more.
    fn deliver(&self, call: Call, reply: Result<Reply, CallError>) -> Option<(Call, Result<Reply, CallError>)> {
        let state = self.state();
        if state.has_ended || call.is_gone.load(Ordering::Relaxed) {
            return Some((call, reply));
        }
        self.push(state, Event::Answer(call, reply));
        None
    }

    fn add(&self, event: Event) {
        self.push(self.state(), event);
    }

    /// Adds an event. JavaScript reads all that there are, so it is told of the first one only.
    fn push(&self, mut state: MutexGuard<'_, State>, event: Event) {
        let is_first = state.events.is_empty();
        state.events.push_back(event);
        drop(state);
        if let Some(listener) = self.listener.get().filter(|_| is_first) {
            listener();
        }
    }
}

/// Passes on the warnings of clusters, which go to the crate `log`, to the JavaScript threads that have joined one.
struct Forward;

static JOINED: Mutex<Vec<Weak<Answers>>> = Mutex::new(Vec::new());

impl Log for Forward {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target().starts_with("ratelimit_cluster") && metadata.level() <= Level::Warn
    }

    fn log(&self, record: &Record<'_>) {
        if self.enabled(record.metadata()) {
            let joined = JOINED.lock().unwrap_or_else(PoisonError::into_inner).clone();
            let text = record.args().to_string();
            joined.iter().filter_map(Weak::upgrade).for_each(|answers| answers.add(Event::Warning(text.clone())));
        }
    }

    fn flush(&self) {}
}

/// Has the warnings of clusters reported to a JavaScript thread.
fn forward(answers: &Arc<Answers>) {
    let mut joined = JOINED.lock().unwrap_or_else(PoisonError::into_inner);
    joined.retain(|other| other.strong_count() > 0 && !other.ptr_eq(&Arc::downgrade(answers)));
    joined.push(Arc::downgrade(answers));
    // It fails if an earlier call has done it.
    if log::set_logger(&Forward).is_ok() {
        log::set_max_level(LevelFilter::Warn);
    }
}

impl Remotes {
    /// Sets what is called when there is an answer.
    pub(crate) fn listen(&self, listener: Listener) {
        let _ = self.answers.listener.set(listener);
    }

    /// Makes a limiter with the policies and the cap of another one. The bytes are the address of the store, the name and
    /// `onStoreError`; the time is the deadline, the cost how long refusals are remembered. The list has the number of a
    /// cluster, or 0.
    pub(crate) fn open(&mut self, like: &folder::Limiter, bytes: &[u8], slots: &Slots) -> Result<f64, Box<Failure>> {
        let runs = pack::list(bytes, slots)?;
        let [address, name, on_store_error] = runs[..] else { return Err(Failure::bug("a store has three texts")) };
        let failed = |error| Box::new(Failure::Store(error));
        let answers = Arc::clone(&self.answers);
        let mut options = Options::new()
            .name(utf8(name)?)
            .max_identities(like.max_identities())
            .on_store_error(utf8(on_store_error)?.parse().map_err(failed)?)
            .on_warning(move |text| answers.add(Event::Warning(text.to_owned())));
        if !slots[NOW].is_nan() {
            options = options.deadline(Duration::from_millis(whole(Field::Ms, slots[NOW])?));
        }
        if !slots[COST].is_nan() {
            options = options.refusal_memory(Duration::from_millis(whole(Field::Ms, slots[COST])?));
        }
        if let Some(max_waiters) = max_waiters(slots) {
            options = options.max_waiters(max_waiters);
        }
        let options = match self.clusters.get(index(slots[LIST])) {
            Some(cluster) => options.store(Arc::new(cluster.clone())),
            None => options.address(utf8(address)?),
        };
        // The address can be that of a cluster.
        forward(&self.answers);
        Ok(shown(self.limiters.add(options.open(like.policies()).map_err(failed)?) as u64))
    }

    /// Starts a call, and returns its number. The list has the verb and the timeout.
    pub(crate) fn ask(&mut self, key: KeyRef<'_>, slots: &Slots) -> Result<f64, Box<Failure>> {
        let limiter = self.get(slots)?.clone();
        let verb = *Verb::ALL.get(index(slots[LIST])).ok_or_else(|| Failure::bug("a verb is unknown"))?;
        let given = if verb == Verb::Refund { decision::given(slots)? } else { Decision::default() };
        let now_ms = if slots[NOW].is_nan() { None } else { Some(checked(Field::NowMs, slots[NOW])?) };
        let cost = whole(Field::Cost, slots[COST])?;
        let request = Request { verb, cost, now_ms, timeout: timeout(slots[LIST + 1]), given };
        self.last += 1;
        let (number, is_gone) = (self.last, Arc::new(AtomicBool::new(false)));
        let call =
            Call { number, limiter, key: key.bytes().into(), is_parts: key.is_parts(), is_gone: Arc::clone(&is_gone) };
        let answers = Arc::clone(&self.answers);
        let mut task = Box::pin(async move {
            let reply = call.run(request).await;
            if let Some((call, reply)) = answers.deliver(call, reply) {
                call.give_back(reply);
            }
        });
        // It starts here, because the threads of the runtime do not keep the order of calls.
        if task.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
            let task = runtime().spawn(task);
            if verb == Verb::Wait {
                self.running.insert(number, (is_gone, task.abort_handle()));
            }
        }
        Ok(shown(number))
    }

    /// Writes the next answer to the slots, and returns what it is. The count is the number of its call.
    pub(crate) fn answered(&mut self, slots: &mut Slots, said: &mut String) -> Result<f64, Box<Failure>> {
        let event = self.answers.state().events.pop_front();
        match event {
            None => Ok(NOTHING),
            Some(Event::Warning(text)) => {
                *said = text;
                Ok(WARNING)
            }
            Some(Event::Left(call, in_order)) => {
                (slots[COUNT], slots[LIST]) = (shown(call), u8::from(in_order).into());
                Ok(NUMBER)
            }
            Some(Event::Answer(call, reply)) => {
                self.running.remove(&call.number);
                slots[COUNT] = shown(call.number);
                match reply {
                    Ok(Reply::Decision(decision)) => {
                        answer(&decision, slots);
                        Ok(DECISION)
                    }
                    Ok(Reply::Number(number)) => {
                        slots[LIST] = number;
                        Ok(NUMBER)
                    }
                    Err(error) => Err(Failure::Call(error).into()),
                }
            }
        }
    }

    /// Ends a call whose caller has gone. What it took is given back.
    fn cancel(&mut self, slots: &Slots) {
        let number = index(slots[COUNT]) as u64;
        let running = self.running.remove(&number);
        let mut state = self.answers.state();
        if let Some((is_gone, task)) = running {
            is_gone.store(true, Ordering::Relaxed);
            task.abort();
        }
        let is_call = |event: &Event| matches!(event, Event::Answer(call, _) if call.number == number);
        let answered = state.events.iter().position(is_call).and_then(|place| state.events.remove(place));
        drop(state);
        if let Some(Event::Answer(call, reply)) = answered {
            call.give_back(reply);
        }
    }

    /// Runs a verb that needs no store: it ends a call, or is in the list.
    pub(crate) fn run(&mut self, verb: Verb, slots: &mut Slots) -> Result<f64, Box<Failure>> {
        if verb == Verb::Cancel {
            self.cancel(slots);
            return Ok(0.0);
        }
        let limiter = self.get(slots)?;
        match Verb::ALL.get(index(slots[LIST])) {
            Some(Verb::Stats) => write_stats(&limiter.stats(), slots),
            Some(Verb::Close) => limiter.close(),
            _ => return Ok(u8::from(self.limiters.remove(index(slots[LIMITER]))).into()),
        }
        Ok(0.0)
    }

    /// Joins a cluster, and returns its number. The bytes are pairs of the name of an option and its value. An empty name
    /// stands before each address of the others. The cost is how many keys are stored.
    pub(crate) fn join(&mut self, bytes: &[u8], slots: &Slots) -> Result<f64, Box<Failure>> {
        let runs = pack::list(bytes, slots)?;
        let (addresses, options): (Vec<_>, Vec<_>) = runs.chunks_exact(2).partition(|pair| pair[0].is_empty());
        let addresses = addresses.iter().map(|pair| utf8(pair[1])).collect::<Result<Vec<_>, _>>()?;
        let mut config = ClusterConfig::new(addresses);
        for pair in options {
            config.set(utf8(pair[0])?, pair[1]).map_err(Failure::Store)?;
        }
        if !slots[COST].is_nan() {
            config = config.max_identities(whole(Field::MaxIdentities, slots[COST])?);
        }
        forward(&self.answers);
        let cluster = Cluster::join(config).map_err(Failure::Store)?;
        Ok(shown(self.clusters.add(cluster) as u64))
    }

    /// Leaves a cluster within the time, and returns the number of the call. The answer is 1 if it was in order.
    pub(crate) fn leave(&mut self, slots: &Slots) -> Result<f64, Box<Failure>> {
        let deadline = Duration::from_millis(whole(Field::Ms, slots[NOW])?);
        let cluster = self.clusters.get(index(slots[LIMITER])).ok_or_else(Failure::disposed)?.clone();
        self.last += 1;
        let (call, answers) = (self.last, Arc::clone(&self.answers));
        runtime().spawn(async move { answers.add(Event::Left(call, cluster.leave(deadline).await)) });
        Ok(shown(call))
    }

    fn get(&self, slots: &Slots) -> Result<&Handle, Box<Failure>> {
        self.limiters.get(index(slots[LIMITER])).ok_or_else(Failure::disposed)
    }
}

/// When the JavaScript thread ends, nobody waits for answers any more.
impl Drop for Remotes {
    fn drop(&mut self) {
        let events = {
            let mut state = self.answers.state();
            state.has_ended = true;
            std::mem::take(&mut state.events)
        };
        for event in events {
            if let Event::Answer(call, reply) = event {
                call.give_back(reply);
            }
        }
    }
}

impl fmt::Debug for Remotes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Remotes")
    }
}

/// Returns a failure's name, and the option that it is about.
pub(crate) fn words(error: &OpenError) -> [&'static str; 2] {
    match error {
        OpenError::EmptyName => ["malformed", "name"],
        OpenError::UnknownOnStoreError { .. } => ["malformed", "onStoreError"],
        OpenError::Unsupported(_) => ["unsupported", "store"],
        _ => ["malformed", "store"],
    }
}
