//! The way of the swap store's `load` and `swap` to the database and back, and their faults.

use crate::history::Stamp;
use crate::network::{Event, LIFETIME_MS, Network};
use crate::scenario::Fault;
use crate::swap::{Effect, Returned, Value};
use ratelimit_core::driver::Operation;
use ratelimit_core::{Records, Usage};
use std::mem;

/// One call of `load` or `swap`.
#[derive(Clone, Copy)]
pub(crate) struct Function {
    pub(crate) process: usize,
    pub(crate) id: usize,
    fault: Option<Fault>,
}

impl Network {
    /// Sends the functions that were called since the last event on their way, and records rounds without a swap.
    pub(crate) fn collect_functions(&mut self) {
        for process in 0..self.swap_stores.len() {
            let mut model = self.swap_stores[process].model();
            let (outbox, unchanged) = (mem::take(&mut model.outbox), mem::take(&mut model.unchanged));
            drop(model);
            outbox.into_iter().for_each(|id| self.start_function(process, id));
            for (load, effects) in unchanged {
                self.record_effects(effects, self.executed[&(process, load)]);
            }
        }
    }

    /// Checks for starved calls if time is about to pass: now, and in the last millisecond before the next event.
    pub(crate) fn check_starvation(&self, next_ms: u64) {
        for store in self.swap_stores.iter().filter(|_| next_ms > self.now_ms()) {
            store.model().check_starvation(self.now_ms());
            store.model().check_starvation(next_ms - 1);
        }
    }

    fn start_function(&mut self, process: usize, id: usize) {
        let key = self.swap_stores[process].model().requests_of(id).first().and_then(|first| self.requests[*first].key);
        let fault = self.request_fault(key);
        let function = Function { process, id, fault };
        self.blame(function, fault);
        let mut reach_ms = self.now_ms() + self.latency_ms(fault);
        if fault == Some(Fault::ReplacedConnection) {
            self.schedule(reach_ms, Event::Return(function, Err("connection lost".into())));
            reach_ms += self.random.below(3_000);
        }
        self.schedule(reach_ms, Event::Execute(function));
    }

    pub(crate) fn execute_function(&mut self, function: Function) {
        let (store, id) = (self.swap_stores[function.process].clone(), function.id);
        let outage = self.outage_of(0);
        self.blame(function, outage.map(|outage| outage.fault));
        if let Some(outage) = outage.filter(|outage| outage.fault == Fault::FrozenShard) {
            return self.schedule(outage.until_ms, Event::Execute(function));
        }
        let has = |fault| function.fault == Some(fault) || outage.is_some_and(|outage| outage.fault == fault);
        let model = store.model();
        if has(Fault::Rival) || has(Fault::Overload) {
            model.let_rival_write(id, &mut self.database);
        }
        let result = if has(Fault::DeadShard) || has(Fault::ErrorReply) || has(Fault::LostRequest) {
            Err("the pool is exhausted".into())
        } else if has(Fault::RejectedSwaps) && model.is_swap(id) && !model.requests_of(id).is_empty() {
            Ok(Returned::Swapped(false))
        } else {
            let (returned, effects) = model.execute(id, &mut self.database);
            let at = self.stamps(model.requests_of(id).len());
            self.executed.insert((function.process, id), at);
            self.record_effects(effects, at);
            Ok(returned)
        };
        match function.fault {
            Some(Fault::ReplacedConnection) => {}
            // Half of them hang for ever.
            Some(Fault::LostRequest | Fault::LostReply) => {
                if self.random.one_in(2) {
                    let at_ms = self.now_ms() + self.random.pick(&[1, 300, LIFETIME_MS]);
                    self.schedule(at_ms, Event::Return(function, Err("connection lost".into())));
                }
            }
            fault => {
                let at_ms = self.now_ms() + self.latency_ms(fault);
                self.schedule(at_ms, Event::Return(function, result));
            }
        }
    }

    /// Attributes a fault to the requests of a function's round.
    fn blame(&mut self, function: Function, fault: Option<Fault>) {
        for id in self.swap_stores[function.process].model().requests_of(function.id) {
            self.requests[*id].fault = fault.or(self.requests[*id].fault);
        }
    }

    /// Records that the store has executed the requests of a round, one after the other from `first` on.
    fn record_effects(&mut self, effects: Vec<Effect>, first: Stamp) {
        for (order, Effect { request, reply, at_ms, before, after }) in (first.order..).zip(effects) {
            let request = &mut self.requests[request];
            request.applied = Stamp { ms: first.ms, order };
            request.decided_ms = at_ms;
            if request.usage_of.is_some() {
                request.usage = Some(Usage::from_reply(&reply.decision()));
                continue;
            }
            request.reply = Some(reply);
            let views = &self.scenario.limits[request.limit];
            request.has_raised_remaining = before != after
                && self.scenario.no_slower_views(request.limit, request.view).into_iter().any(|view| {
                    let view = Records::new(&views[0]).unwrap().with_policies(&views[view]).unwrap();
                    let remaining = |value: &Value| {
                        view.apply(&mut value.record.clone(), Operation::Remaining(()), at_ms).unwrap().count()
                    };
                    remaining(&after) > remaining(&before)
                });
        }
    }
}
