//! The channel from a store's limiters to the router task.

use crate::address::{Address, Node};
use crate::call::RedisCall;
use crate::router::{Router, Routes};
use arc_swap::ArcSwap;
use ratelimit_core::driver::Health;
use ratelimit_shared::PerProcess;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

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

    /// Queues a call. The task starts with the first one, and again if its runtime was shut down.
    pub(crate) fn send(&self, call: RedisCall) {
        let process = self.process();
        let mut inbox = process.inbox.lock().unwrap_or_else(PoisonError::into_inner);
        inbox.take_if(|inbox| inbox.is_closed());
        let inbox = inbox.get_or_insert_with(|| {
            let (inbox, calls) = unbounded_channel();
            tokio::spawn(Router::new(self.address.clone(), process.routes.clone(), calls).run());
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
