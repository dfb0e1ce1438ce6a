//! Deletes all keys of a limiter through a client that routes to the nodes of a Redis Cluster, but does not expose
//! them.
//!
//! A command reaches a node through the hash tag of its key. Each cleared node reports which tags lead to other nodes.

use crate::errors::UNEXPECTED_REPLY;
use crate::through::{Client, command, failure};
use alloc::string::String;
use alloc::sync::Arc;
use ratelimit_core::driver::{Failure, Reply};

pub(crate) async fn clear(client: Arc<dyn Client>, prefix: Arc<str>) -> Result<Reply, Failure> {
    let mut response = String::from("next 0 0 ");
    while let Some((tag, argument)) = response.strip_prefix("next ").and_then(|rest| rest.split_once(' ')) {
        let step = command("EVAL", lua!("clear"), &[&*prefix, "node{", tag, "}"].concat(), &["at ", argument].concat());
        response = client.send(step).await.map_err(failure)?;
    }
    if response == "ok" { Ok(Reply::Done) } else { Err(failure(UNEXPECTED_REPLY.into())) }
}
