//! A client as users have one: it carries only text, and follows a cluster's redirections.

use crate::{LONG_DEADLINE_MS, policies};
use ratelimit_core::driver::{Backend, Executor, Failure, Operation, Query, Reply, Sent, Task, Times};
use ratelimit_core::{Decision, KeyRef};
use ratelimit_redis_script::{Client, through};
use ratelimit_testkit::redis::Server;
use redis::{Cmd, Connection};
use std::collections::HashMap;
use std::future::ready;
use std::sync::{Arc, Mutex};

/// Changes a command before it is sent.
type Change = Box<dyn Fn(&mut [String]) + Send + Sync>;

pub(crate) struct TextClient {
    nodes: Mutex<Vec<Connection>>,
    pub(crate) change: Change,
    allows_key_locking: bool,
}

impl TextClient {
    /// Logs in as the user of the manual.
    pub(crate) fn new<'a>(nodes: impl IntoIterator<Item = &'a Server>) -> TextClient {
        let connect = |node: &Server| {
            node.add_documented_user();
            let url = format!("redis://limits:password@127.0.0.1:{}", node.port);
            redis::Client::open(url).unwrap().get_connection().unwrap()
        };
        let nodes = Mutex::new(nodes.into_iter().map(connect).collect());
        TextClient { nodes, change: Box::new(|_| {}), allows_key_locking: false }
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

    /// Asks for Upstash's flag, and removes it, because Redis would reject it.
    pub(crate) fn with_key_locking(self) -> TextClient {
        let mut client = TextClient { allows_key_locking: true, ..self };
        client.change = Box::new(|command| {
            if command[0] == "EVAL" && !command[4].starts_with("at ") {
                command[1] = command[1].strip_prefix("#!lua flags=allow-key-locking\n").unwrap().into();
            }
        });
        client
    }

    fn with_script(self, rewrite: fn(&str) -> String) -> TextClient {
        // By the argument's first letter, because operations have different scripts.
        let texts = Mutex::new(HashMap::new());
        let change = move |command: &mut [String]| {
            let (mut texts, letter) = (texts.lock().unwrap(), command[4].chars().next());
            if command[0] == "EVAL" {
                texts.insert(letter, rewrite(&command[1]));
            }
            if let Some(text) = texts.get(&letter) {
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

    fn allows_key_locking(&self) -> bool {
        self.allows_key_locking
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
    Times { at_ms, deadline_ms: LONG_DEADLINE_MS, send_until_ms: u64::MAX }
}

async fn reply(sent: Sent) -> Result<Reply, Failure> {
    sent.into_task().await
}
