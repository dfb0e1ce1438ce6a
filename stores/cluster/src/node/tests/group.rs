//! Processes whose messages arrive at once, unless a test holds them back.

use crate::call::{ClusterCall, Limit, Operation, Reply};
use crate::node::{CallId, Evidence, Input, Mode, Node, NodeId, Now, Output};
use std::collections::VecDeque;

/// Some processes of a cluster. All have the same time.
pub(super) struct Group {
    pub(super) nodes: Vec<Node>,
    pub(super) now: Now,
    /// What has not arrived yet, with the process that gets it.
    pub(super) inputs: VecDeque<(usize, Input)>,
    pub(super) next_call: CallId,
    pub(super) replies: Vec<(CallId, Reply)>,
    /// Processes that reach only each other.
    pub(super) apart: Vec<usize>,
    /// The senders and receivers whose messages stay in `inputs` for now.
    pub(super) slow: Vec<(usize, usize)>,
}

pub(super) fn id(number: usize) -> NodeId {
    NodeId { started_ms: number as u64 + 1, random: 7 }
}

impl Group {
    /// Starts processes that know each other. The first one decides.
    pub(super) fn new(size: usize, max_identities: u64) -> Group {
        let now = Now { unix_ms: 1_000, mono_ms: 1 };
        let nodes = (0..size).map(|number| Node::new(id(number), max_identities, now)).collect();
        let mut group = Group {
            nodes,
            now,
            inputs: VecDeque::new(),
            next_call: 0,
            replies: Vec::new(),
            apart: Vec::new(),
            slow: Vec::new(),
        };
        for number in 0..size {
            for other in (0..size).filter(|other| *other != number) {
                group.step(number, Input::Opened(id(other)));
                group.nodes[number].note(id(other), Evidence::Contact);
            }
        }
        for number in 0..size {
            group.step(number, Input::Searched);
        }
        assert_eq!(group.nodes[0].mode, Mode::Leading);
        group
    }

    /// Runs a step of a process, and all that follows from it.
    pub(super) fn step(&mut self, number: usize, input: Input) {
        self.inputs.push_back((number, input));
        self.run(usize::MAX);
    }

    /// Runs at most so many steps.
    pub(super) fn run(&mut self, steps: usize) {
        for _ in 0..steps {
            let Some((number, input)) = self.next_due().and_then(|at| self.inputs.remove(at)) else { return };
            let from = self.nodes[number].id;
            for output in self.nodes[number].step(input, self.now) {
                match output {
                    Output::Send(to, message) => {
                        let message = super::through_bytes(&message);
                        let to = self.nodes.iter().position(|node| node.id == to).unwrap();
                        if self.apart.contains(&number) == self.apart.contains(&to) {
                            self.inputs.push_back((to, Input::Received(from, message)));
                        }
                    }
                    Output::Reply(id, reply) => self.replies.push((id, reply)),
                    Output::Search | Output::Left => {}
                }
            }
        }
    }

    /// Runs steps until a state is reached.
    pub(super) fn run_until(&mut self, is_reached: impl Fn(&Group) -> bool) {
        while !is_reached(self) {
            assert!(self.next_due().is_some(), "the state is never reached");
            self.run(1);
        }
    }

    /// Returns the position of the first input that is not held back.
    fn next_due(&self) -> Option<usize> {
        self.inputs.iter().position(|(to, input)| match input {
            Input::Received(from, _) => !self.slow.iter().any(|slow| id(slow.0) == *from && slow.1 == *to),
            _ => true,
        })
    }

    /// Lets a process call, and returns what it gets.
    pub(super) fn call(&mut self, number: usize, limit: &Limit, now_ms: Option<u64>, operation: Operation) -> Reply {
        self.next_call += 1;
        let call = ClusterCall { limit: limit.clone(), now_ms, operation };
        self.step(number, Input::Call(self.next_call, call, u64::MAX));
        let (id, reply) = self.replies.pop().expect("a call is answered at once");
        assert_eq!((id, self.replies.len()), (self.next_call, 0));
        reply
    }
}
