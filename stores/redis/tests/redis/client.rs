//! A client as users have one: it carries only text, and follows a cluster's redirections.

use crate::policies;
use ratelimit_core::driver::{Backend, Executor, Failure, Operation, Query, Reply, Sent, Task, Times};
use ratelimit_core::{Decision, KeyRef};
use ratelimit_redis_script::{Client, through};
use ratelimit_testkit::redis::Server;
use redis::{Cmd, Connection};
use std::future::ready;
use std::sync::{Arc, Mutex};

/// Changes a command before it is sent.
type Change = Box<dyn Fn(&mut [String]) + Send + Sync>;

pub(crate) struct TextClient {
    nodes: Mutex<Vec<Connection>>,
    pub(crate) change: Change,
}

impl TextClient {
    /// Logs in as the user of the manual.
    pub(crate) fn new<'a>(nodes: impl IntoIterator<Item = &'a Server>) -> TextClient {
        let connect = |node: &Server| {
            node.add_documented_user();
            let url = format!("redis://limits:password@127.0.0.1:{}", node.port);
            redis::Client::open(url).unwrap().get_connection().unwrap()
        };
        TextClient { nodes: Mutex::new(nodes.into_iter().map(connect).collect()), change: Box::new(|_| {}) }
    }

    /// Lets the script ask for a library that the server does not have, in the place of `struct`.
    pub(crate) fn without_struct(self) -> TextClient {
        self.with_script(|script| script.replace("struct", "missing"))
    }

    /// Makes `%d` saturate at 32 bits, as on a 32-bit ARM server.
    pub(crate) fn with_32_bit_format(self) -> TextClient {
        const FORMAT: &str = "local function format_32(format, ...) local values, index = { ... }, 0 \
            for kind in string.gmatch(format, '%%(.)') do index = index + 1 \
            if kind == 'd' then values[index] = math.min(values[index], 2 ^ 31 - 1) end end \
            return string.format(format, unpack(values)) end ";
        self.with_script(|script| FORMAT.to_owned() + &script.replace("string.format", "format_32"))
    }

    fn with_script(self, rewrite: fn(&str) -> String) -> TextClient {
        let text = Mutex::new(String::new());
        let change = move |command: &mut [String]| {
            let mut text = text.lock().unwrap();
            if command[0] == "EVAL" {
                *text = rewrite(&command[1]);
            }
            if !text.is_empty() {
                (command[0], command[1]) = ("EVAL".into(), text.clone());
            }
        };
        TextClient { change: Box::new(change), ..self }
    }

    pub(crate) fn open(self, name: &str, limit: &str) -> Arc<dyn Backend> {
        through(Arc::new(self), name, &policies(limit)).unwrap()
    }
}

impl Client for TextClient {
    fn send(&self, mut command: Vec<String>) -> Task<Result<String, String>> {
        (self.change)(&mut command);
        let mut nodes = self.nodes.lock().unwrap();
        let mut answers = nodes.iter_mut().map(|node| Cmd::new().arg(&command).query::<String>(node));
        let answer = answers.find(|answer| !answer.as_ref().is_err_and(|error| error.code() == Some("MOVED"))).unwrap();
        for text in answer.iter().chain([&command[4]]) {
            assert!(
                text.starts_with(char::is_alphabetic) && text.chars().all(|letter| matches!(letter, ' '..='~')),
                "{text}"
            );
        }
        // Without the code, as redis-py has it, and with the command, as @upstash/redis has it.
        let message = |error: redis::RedisError| format!("{}, command was: {command:?}", error.detail().unwrap());
        Box::pin(ready(answer.map_err(message)))
    }

    fn wall_clock_ms(&self) -> u64 {
        ratelimit_shared::wall_clock_ms()
    }
}

impl Executor for TextClient {
    fn spawn(&self, task: Task<()>, _: u64) {
        tokio::spawn(task);
    }
}

pub(crate) async fn apply(
    backend: &dyn Backend,
    operation: Operation<KeyRef<'_>>,
    at_ms: Option<u64>,
) -> Result<Reply, Failure> {
    reply(backend.send(Query::Apply(operation), times(at_ms))).await
}

pub(crate) async fn usage(backend: &dyn Backend, key: KeyRef<'_>, policy: u8, at_ms: u64) -> Decision {
    reply(backend.send(Query::Usage { key, policy }, times(Some(at_ms)))).await.unwrap().decision()
}

fn times(at_ms: Option<u64>) -> Times {
    Times { at_ms, deadline_ms: 1000, send_until_ms: u64::MAX }
}

async fn reply(sent: Sent) -> Result<Reply, Failure> {
    match sent {
        Sent::Done(answer) => answer,
        Sent::Later(answer) => answer.await,
    }
}
