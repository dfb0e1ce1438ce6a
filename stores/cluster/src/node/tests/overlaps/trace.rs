//! The log of a single run: a line for each fault, and for each input with the state of the process that gets it.

use super::{World, index};
use crate::node::{Body, Book, Input, Message, Mode, NodeId, Session};
use std::fmt::Arguments;

impl World {
    pub(super) fn trace(&self, event: Arguments<'_>) {
        if self.is_traced {
            println!("{event}");
        }
    }

    pub(super) fn trace_input(&self, at: usize, input: &Input) {
        if !self.is_traced {
            return;
        }
        let event = match input {
            Input::Received(_, Message { body: Body::Clock { .. }, .. }) => return,
            Input::Received(peer, Message { from, to, body }) => {
                format!("from {} in session {from}, for session {to}: {}", index(*peer), describe_body(body))
            }
            Input::Call(call, ..) => format!("call {call}: {:?}", self.callers.open[call]),
            Input::Opened(peer) => format!("connected to {}", index(*peer)),
            Input::Closed(peer) => format!("disconnected from {}", index(*peer)),
            Input::Down(peer) => format!("{} is down", index(*peer)),
            Input::Searched | Input::Tick | Input::Leave => format!("{input:?}"),
            _ => return,
        };
        let node = &self.nodes[at];
        let mode = match node.mode {
            Mode::Following(leader, _) => format!("Following {}", index(leader)),
            mode => format!("{mode:?}"),
        };
        println!("{at} in session {}, {mode:<11} | {event}", node.session);
    }
}

fn describe_body(body: &Body) -> String {
    match body {
        Body::Hello(hello) => format!("Hello {{ leaving: {} }} {}", hello.leaving, describe_books(&hello.others)),
        Body::Yes(yes) => format!("Yes {{ leaving: {} }} {}", yes.leaving, describe_books(&yes.others)),
        Body::Slice { books, next } => format!("Slice {{ last: {} }} {}", next.is_none(), describe_books(books)),
        Body::Fetch { keys, .. } => format!("Fetch with {} keys", keys.len()),
        Body::Ask { ask, .. } => format!("Ask for call {ask}"),
        Body::Grant { ask, .. } => format!("Grant for call {ask}"),
        Body::Answer { ask, .. } => format!("Answer for call {ask}"),
        Body::Backup { .. } => "Backup".into(),
        Body::Reset { .. } => "Reset".into(),
        body => format!("{body:?}"),
    }
}

fn describe_books(books: &[(NodeId, Session, Book)]) -> String {
    let describe = |(owner, label, book): &(NodeId, Session, Book)| {
        let shares: usize = book.iter().map(|(_, shares)| shares.len()).sum();
        format!("[book of {}, label {label}, {shares} shares]", index(*owner))
    };
    books.iter().map(describe).collect()
}
