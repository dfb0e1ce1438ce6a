//! The channel from a store's limiters to the router task.

use crate::address::{Address, Node};
use crate::call::{Job, RedisCall};
use crate::router::{Router, Routes};
use arc_swap::ArcSwap;
use futures_util::{FutureExt, TryFutureExt};
use ratelimit_core::driver::{Health, Reply};
use ratelimit_redis_script::{Script, ScriptRequest};
use ratelimit_shared::net::lifetime_ms;
use ratelimit_shared::{Answer, PerProcess, StoreError, Times, deferred, now_ms};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

pub(crate) struct Link {
    pub(crate) address: Arc<Address>,
    process: PerProcess<Process>,
}

struct Process {
    /// When it is dropped, the task finishes its calls and closes its sockets.
    inbox: Mutex<Option<UnboundedSender<RedisCall>>>,
    routes: Arc<ArcSwap<Routes>>,
}

impl Link {
    pub(crate) fn new(address: Address) -> Link {
        Link { address: Arc::new(address), process: PerProcess::new() }
    }

    /// Runs the script for a Redis key.
    pub(crate) fn query(
        &self,
        script: &Arc<Script>,
        key: Arc<[u8]>,
        request: ScriptRequest,
        times: Times,
    ) -> Answer<Reply> {
        let (reply, replied) = oneshot::channel();
        self.send(key, Job::Counters { script: script.clone(), request, reply }, times);
        replied.unwrap_or_else(|_| Err(StoreError::new("the runtime was shut down"))).boxed()
    }

    /// Queues a call. The task starts with the first one, and again if its runtime was shut down.
    pub(crate) fn send(&self, key: Arc<[u8]>, job: Job, times: Times) {
        let call = RedisCall {
            key,
            job,
            deadline_ms: times.deadline_ms,
            send_until_ms: times.send_until_ms.min(now_ms().saturating_add(lifetime_ms(times.deadline_ms))),
            retries: 0,
            redirect: None,
        };
        let process = self.process();
        let mut inbox = process.inbox.lock().unwrap_or_else(PoisonError::into_inner);
        inbox.take_if(|inbox| inbox.is_closed());
        let inbox = inbox.get_or_insert_with(|| {
            let (inbox, calls) = unbounded_channel();
            let (address, routes) = (self.address.clone(), process.routes.clone());
            tokio::spawn(deferred(|| Router::new(address, routes, calls).run()));
            inbox
        });
        // If the send fails, dropping the call fails it.
        let _ = inbox.send(call);
    }

    /// Returns the health of the server that owns a slot, or that of discovery while no server is known.
    pub(crate) fn health(&self, slot: impl FnOnce() -> u16) -> Arc<Health> {
        let routes = self.process().routes.load();
        routes.find(slot).map_or(&routes.search, |peer| &peer.health).clone()
    }

    /// Returns the nodes that can be queried for the topology.
    pub(crate) fn discovery_nodes(&self) -> Vec<Node> {
        self.process().routes.load().discovery_nodes.clone()
    }

    fn process(&self) -> Arc<Process> {
        let routes = || Arc::new(ArcSwap::from_pointee(Routes::first(&self.address)));
        self.process.get(|| Process { inbox: Mutex::default(), routes: routes() })
    }
}
