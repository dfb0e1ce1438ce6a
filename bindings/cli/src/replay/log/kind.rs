//! The kinds of lines of servers that log a request several times.

use super::members::{Members, Name, Names, resolve};
use super::request::Part;
use foldhash::fast::FixedState;
use serde_json::value::RawValue;
use std::hash::{BuildHasher, Hash, Hasher};

/// A server that logs a request several times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Server {
    PinoHttp,
    Fastify,
    Daphne,
}

/// What a line says about its request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A line of any other server.
    #[default]
    Plain,
    /// The line that each request has once: pino-http's completion, Fastify's incoming request, or Daphne's
    /// `WSCONNECTING`.
    Main(Server),
    /// Another line about a request, with a hash that tells the request from others, if it has an ID or `req`.
    Other(Server, Option<u64>),
}

impl Kind {
    /// Returns the kind of a common log's line that has no status, given its `"request"`.
    pub(super) fn of_daphne(request: &[u8]) -> Kind {
        match Part::Method.of(request) {
            Some(b"WSCONNECTING") => Kind::Main(Server::Daphne),
            Some(b"WSCONNECT" | b"WSREJECT" | b"WSDISCONNECT") => Kind::Other(Server::Daphne, None),
            _ => Kind::Plain,
        }
    }
}

/// The members that tell the kind of a JSON line. Its message does not, because applications change it.
#[derive(Debug)]
pub(super) struct KindMembers {
    request: Names,
    address: Names,
    port: Names,
    host: Names,
    response: Names,
    response_time: Names,
    error: Names,
    pino_id: Names,
    fastify_id: Names,
    process_id: Names,
    machine: Names,
    version: Names,
}

impl KindMembers {
    pub(super) fn new(members: &mut Members) -> KindMembers {
        let mut whole = |names: &[&str]| resolve(members, names.iter().map(|name| (*name, Part::Whole)));
        // Log collectors can flatten the objects, so each is also found by one of its members.
        KindMembers {
            request: whole(&["req"]),
            address: whole(&["req.remoteAddress"]),
            port: whole(&["req.remotePort"]),
            host: whole(&["req.host", "req.hostname"]),
            response: whole(&["res", "res.statusCode"]),
            response_time: whole(&["responseTime"]),
            error: whole(&["err", "err.message"]),
            pino_id: whole(&["req.id"]),
            fastify_id: whole(&["reqId"]),
            process_id: whole(&["pid"]),
            machine: whole(&["hostname"]),
            version: whole(&["v"]),
        }
    }

    /// Returns the kind of a line. `found` must have the members of `req` under their dotted names.
    pub(super) fn kind(&self, found: &[Option<&RawValue>]) -> Kind {
        let has = |names: &Names| json_of(names, found).is_some();
        // Bunyan uses the same names as pino, but marks its lines with `"v":0`.
        if json_of(&self.version, found) == Some("0") {
            return Kind::Plain;
        }
        // A string, such as `"req":"GET / HTTP/1.1"`, is from another server.
        let is_object = |name: &Name| found[name.whole].is_some_and(|value| value.get().starts_with('{'));
        if !self.request.iter().any(is_object) && !has(&self.address) {
            return if has(&self.fastify_id) { self.other_of_fastify(found) } else { Kind::Plain };
        }
        // pino-http has the request's ID inside `req`. Fastify has it in `reqId`, and has the host and the port in `req`.
        // Applications can change either, so one of the two identifies Fastify. A line with `res` and `responseTime`
        // needs both, because it is more likely pino-http's completion.
        let has_fastify_request = !has(&self.pino_id) && has(&self.host) && has(&self.port);
        let has_fastify_id = !has(&self.pino_id) && has(&self.fastify_id);
        let is_surely_fastify = has_fastify_request && has_fastify_id;
        if has(&self.response) && has(&self.response_time) && !is_surely_fastify {
            Kind::Main(Server::PinoHttp)
        } else if !has_fastify_request && !has_fastify_id {
            self.other_of_pino_http(found)
        } else if has(&self.response) || has(&self.error) {
            self.other_of_fastify(found)
        } else {
            Kind::Main(Server::Fastify)
        }
    }

    fn other_of_pino_http(&self, found: &[Option<&RawValue>]) -> Kind {
        // A log can lack `pid`, but a connection has one worker. All of `req` is only the fallback, because its
        // parameters change while a request is routed.
        let connection = if json_of(&self.port, found).is_some() { &self.port } else { &self.request };
        let scope = [&self.process_id, &self.machine, connection];
        Kind::Other(Server::PinoHttp, self.hash_request(&self.pino_id, &scope, found))
    }

    fn other_of_fastify(&self, found: &[Option<&RawValue>]) -> Kind {
        // Only some of a request's lines have `req`, so its members cannot be in the scope.
        let scope = [&self.process_id, &self.machine];
        Kind::Other(Server::Fastify, self.hash_request(&self.fastify_id, &scope, found))
    }

    /// Hashes a request's ID, or else its `req`, with the members in whose scope it is unique: each worker numbers its
    /// requests from 1.
    fn hash_request(&self, id: &Names, scope: &[&Names], found: &[Option<&RawValue>]) -> Option<u64> {
        let mut hasher = FixedState::default().build_hasher();
        json_of(id, found).or_else(|| json_of(&self.request, found))?.hash(&mut hasher);
        for json in scope.iter().filter_map(|names| json_of(names, found)) {
            json.hash(&mut hasher);
        }
        Some(hasher.finish())
    }
}

/// Returns the JSON of the first of these members that a line has.
fn json_of<'a>(names: &Names, found: &[Option<&'a RawValue>]) -> Option<&'a str> {
    names.iter().find_map(|name| found[name.whole]).map(RawValue::get)
}
