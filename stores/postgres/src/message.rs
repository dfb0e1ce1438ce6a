//! The statements of one round trip. Their values are literals, or parameters if it prepares them.

use crate::wire::Request;
use ratelimit_shared::hex;
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::io;

/// Bounds the memory of a session. Further statements are parsed each time.
const MAX_PREPARED: usize = 100;

struct Statement {
    text: String,
    /// `None` if the text has its values, and so is not worth preparing.
    parameters: Option<Vec<String>>,
}

pub(crate) struct Message {
    prepares: bool,
    statements: Vec<Statement>,
    /// Whether the server ends it by itself, through `statement_timeout`. That does not cover a commit.
    pub(crate) times_out: bool,
}

impl Message {
    pub(crate) fn new(prepares: bool) -> Message {
        Message { prepares, statements: Vec::new(), times_out: false }
    }

    pub(crate) fn prepares(&self) -> bool {
        self.prepares
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.statements.is_empty()
    }

    /// Adds a statement that may be prepared. A session keeps each text, so only the values may vary freely.
    pub(crate) fn push(&mut self, statement: impl FnOnce(&mut Values) -> String) {
        let mut values = Values(self.prepares.then(Vec::new));
        let text = statement(&mut values);
        self.statements.push(Statement { text, parameters: values.0 });
    }

    /// Adds a statement that is never prepared. A message that prepares nothing also takes several at once.
    pub(crate) fn push_once(&mut self, text: String) {
        self.statements.push(Statement { text, parameters: None });
    }
}

/// The statements that a connection has prepared.
#[derive(Default)]
pub(crate) struct Prepared {
    names_by_text: HashMap<String, String>,
    /// The text and name for each `Parse` of the last request, unless it was unnamed.
    unconfirmed: Vec<Option<(String, String)>>,
    /// PgBouncer counts a name as taken even if its `Parse` has failed, so each gets a new one.
    names_used: u64,
}

impl Prepared {
    /// Returns the request for a message. It also prepares the new statements, so they cost no round trip.
    pub(crate) fn encode(&mut self, message: &Message) -> io::Result<Request> {
        if !message.prepares {
            return Request::query(
                &Vec::from_iter(message.statements.iter().map(|statement| &*statement.text)).join(";"),
            );
        }
        let mut request = Request::default();
        self.unconfirmed.clear();
        for Statement { text, parameters } in &message.statements {
            let values = parameters.as_deref().unwrap_or_default();
            if let Some(name) = self.names_by_text.get(text) {
                request.execute(name, values)?;
                continue;
            }
            let is_kept = parameters.is_some() && self.names_by_text.len() < MAX_PREPARED;
            let name = if is_kept { self.new_name(text) } else { String::new() };
            request.parse(&name, text)?;
            request.execute(&name, values)?;
            self.unconfirmed.push(is_kept.then(|| (text.clone(), name)));
        }
        request.sync();
        Ok(request)
    }

    /// Notes how many statements of the last request the server has parsed.
    pub(crate) fn confirm(&mut self, parsed: usize) {
        self.names_by_text.extend(self.unconfirmed.drain(..).take(parsed).flatten());
    }

    /// With the text's hash in its name, a pooler that mixes up sessions cannot run another statement in its place.
    fn new_name(&mut self, text: &str) -> String {
        self.names_used += 1;
        format!("ratelimit_{}_{}", hex(&Sha256::digest(text)[..8]), self.names_used)
    }
}

/// Returns the SQL for each value of a statement: a literal, or a placeholder if it collects parameters.
pub(crate) struct Values(Option<Vec<String>>);

impl Values {
    pub(crate) fn bytes(&mut self, hex: &str) -> String {
        match &mut self.0 {
            Some(parameters) => bind(parameters, [r"\x", hex].concat()),
            None => bytea(hex),
        }
    }

    pub(crate) fn number(&mut self, number: u64) -> String {
        match &mut self.0 {
            Some(parameters) => bind(parameters, number.to_string()),
            None => number.to_string(),
        }
    }

    pub(crate) fn numbers(&mut self, numbers: &[u64]) -> String {
        let array = format!("{{{}}}", list(numbers.iter().map(u64::to_string)));
        match &mut self.0 {
            Some(parameters) => bind(parameters, array),
            None => format!("'{array}'"),
        }
    }
}

fn bind(parameters: &mut Vec<String>, value: String) -> String {
    parameters.push(value);
    format!("${}", parameters.len())
}

/// Unlike a `'\x…'` literal, this does not depend on a setting. The context must give it its type.
pub(crate) fn bytea(hex: &str) -> String {
    [r"E'\\x", hex, "'"].concat()
}

pub(crate) fn list(items: impl Iterator<Item = String>) -> String {
    Vec::from_iter(items).join(",")
}
