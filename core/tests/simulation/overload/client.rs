//! The ways from a process to the server, each with the queue of a real store.

use super::runtime::Runtime;
use super::server::{Command, Server};
use crate::leases::task::{Sender, channel};
use ratelimit_core::driver::{
    Backend, Capabilities, Executor, Failure, Health, Profile, Query, Reply, Sent, StoredKey, SwapBackend,
    SwapFunctions, SwapQueue, Task, Times, Transport,
};
use ratelimit_core::{KeyRef, Policy, Records};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Store {
    /// Writes each request to its connection at once.
    Redis,
    /// The same, without lease IDs.
    Cluster,
    /// A user's client, which reports nothing about its connections.
    Through,
    /// Runs one batch at a time. The other requests wait in the process, and expire there.
    Postgres { batch: usize },
    /// An increment function, on so many threads.
    Function { threads: usize },
    /// The real swap store.
    Swap,
}

#[derive(Clone)]
pub(super) struct Client {
    store: Store,
    runtime: Runtime,
    server: Arc<Mutex<Server>>,
    /// An observer's requests take no time.
    is_observer: bool,
    records: Arc<Records>,
    /// Before and after a failover.
    healths: [Arc<Health>; 2],
    queue: Arc<Mutex<Queue>>,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<Request>,
    batches_in_flight: usize,
}

struct Request {
    command: Command,
    send_until_ms: u64,
    reply: Sender<Result<Reply, Failure>>,
}

impl Client {
    pub(super) fn open(
        store: Store,
        runtime: &Runtime,
        server: &Arc<Mutex<Server>>,
        policies: &[Policy],
        is_observer: bool,
    ) -> Arc<dyn Backend> {
        let client = Arc::new(Client {
            store,
            runtime: runtime.clone(),
            server: Arc::clone(server),
            is_observer,
            records: Arc::new(Records::new(policies).unwrap()),
            healths: Default::default(),
            queue: Arc::default(),
        });
        if store != Store::Swap {
            return client;
        }
        let queue = SwapQueue::new(SwapQueue::DEFAULT_MAX_CONCURRENCY, runtime.clock.clone().into(), 1);
        Arc::new(SwapBackend::new(queue, client, "api", policies).unwrap())
    }

    fn operation_us(&self) -> u64 {
        self.server.lock().unwrap().operation_us
    }

    fn round_trip(&self, key: &str, work_us: u64) -> Task<()> {
        if self.is_observer {
            return Box::pin(async {});
        }
        let mut server = self.server.lock().unwrap();
        self.runtime.sleep_until(server.queue(work_us, self.runtime.now_ms()) + server.delay_ms(key))
    }

    fn send_batch(&self) {
        let (max_batches, batch_size) = match self.store {
            Store::Postgres { batch } => (1, batch),
            Store::Function { threads } => (threads, 1),
            _ => (usize::MAX, 1),
        };
        let (mut queue, mut batch) = (self.queue.lock().unwrap(), Vec::new());
        while queue.batches_in_flight < max_batches
            && batch.len() < batch_size
            && let Some(request) = queue.waiting.pop_front()
        {
            if self.runtime.now_ms() > request.send_until_ms {
                request.reply.send(Err(Failure::not_sent()));
            } else {
                batch.push(request);
            }
        }
        let Some(first) = batch.first() else { return };
        queue.batches_in_flight += 1;
        // Beside a slow batch, a second login shows that the server is up.
        self.health(None).set_busy(matches!(self.store, Store::Postgres { .. }));
        self.health(None).asked(self.runtime.now_ms());
        let round_trip = self.round_trip(&first.command.key, batch.len() as u64 * self.operation_us());
        let client = self.clone();
        self.runtime.start(async move {
            round_trip.await;
            client.end_batch(batch);
            client.send_batch();
        });
    }

    fn end_batch(&self, mut batch: Vec<Request>) {
        // PostgreSQL replies in the order of its keys.
        batch.sort_by(|one, other| one.command.key.cmp(&other.command.key));
        let (mut queue, now_ms) = (self.queue.lock().unwrap(), self.runtime.now_ms());
        queue.batches_in_flight -= 1;
        self.health(None).answered(now_ms, queue.batches_in_flight > 0);
        for request in batch {
            request.reply.send(self.server.lock().unwrap().execute(request.command, now_ms));
        }
    }
}

impl Backend for Client {
    fn profile(&self) -> Profile {
        let profile = match self.store {
            Store::Function { .. } => Profile::new(Capabilities::OnlyCounts, Transport::UnknownShards),
            Store::Through => Profile::new(Capabilities::Remote, Transport::UnknownShards),
            _ => Profile::new(Capabilities::Remote, Transport::Connections),
        };
        Profile { has_lease_ids: self.store != Store::Cluster, ..profile }
    }

    fn describe(&self) -> String {
        "simulated".into()
    }

    fn send(&self, query: Query<KeyRef<'_>>, times: Times) -> Sent {
        if self.server.lock().unwrap().is_unreachable {
            return Sent::Done(Err(Failure::Error("connection refused".into())));
        }
        let key = String::from_utf8(StoredKey::new(*query.operation().key().unwrap()).bytes().into()).unwrap();
        let command = Command { key, query: query.map(|_| ()), records: Arc::clone(&self.records) };
        let (reply, replied) = channel();
        self.queue.lock().unwrap().waiting.push_back(Request { command, send_until_ms: times.send_until_ms, reply });
        self.send_batch();
        Sent::Later(replied)
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Backend>> {
        Some(Arc::new(Client { records: Arc::new(self.records.with_policies(policies).unwrap()), ..self.clone() }))
    }

    fn health(&self, _: Option<KeyRef<'_>>) -> Arc<Health> {
        Arc::clone(&self.healths[usize::from(self.server.lock().unwrap().has_failed_over)])
    }

    fn executor(&self) -> &dyn Executor {
        &self.runtime
    }
}

impl Executor for Client {
    fn spawn(&self, task: Task<()>, at_most_ms: u64) {
        self.runtime.spawn(task, at_most_ms);
    }
}

impl SwapFunctions for Client {
    fn load(&self, key: &str) -> Task<Result<Option<String>, String>> {
        let round_trip = self.round_trip(key, self.operation_us() / 2);
        let (server, key) = (Arc::clone(&self.server), key.to_owned());
        Box::pin(async move {
            round_trip.await;
            Ok(server.lock().unwrap().values.get(&key).cloned())
        })
    }

    fn swap(&self, key: &str, old: Option<&str>, new: &str, _: u64) -> Task<Result<bool, String>> {
        let (stored, server) = (self.load(key), Arc::clone(&self.server));
        let (key, old, new) = (key.to_owned(), old.map(str::to_owned), new.to_owned());
        Box::pin(async move {
            let is_unchanged = stored.await? == old;
            if is_unchanged {
                server.lock().unwrap().values.insert(key, new);
            }
            Ok(is_unchanged)
        })
    }

    fn wall_clock_ms(&self) -> u64 {
        self.runtime.now_ms()
    }
}
