//! Reads the usage of all keys of a limiter, for `ratelimit key list`. Nothing here writes to a server.

use crate::Redis;
use crate::info::Info;
use crate::scan::Scan;
use futures_util::future::try_join_all;
use ratelimit_core::{Policy, Usage};
use ratelimit_redis_script::{Script, ScriptRequest, key};
use ratelimit_shared::Times;
use ratelimit_shared::net::within;
use std::io;
use std::sync::Arc;

/// The `COUNT` of each `SCAN`, and so about how many keys are read at a time.
const PAGE: u64 = 200;

/// Calls `on_key` with the kind and bytes of each key, as [`key::parse`] returns them, and its usage under `view`. A key
/// can come twice. `on_progress` gets about how many keys of any name have been scanned, and their number if it is known.
///
/// # Errors
/// If a server fails or takes longer than `timeout_ms` for a step, or slots of a cluster have no primary.
pub async fn list_keys(
    redis: &Redis,
    name: &str,
    [policies, view]: [&[Policy]; 2],
    timeout_ms: u64,
    mut on_key: impl FnMut(u8, &[u8], Vec<Usage>),
    mut on_progress: impl FnMut(u64, Option<u64>),
) -> io::Result<()> {
    let (link, script) = (&redis.link, Arc::new(Script::binary(name, policies).with_policies(view)));
    let mut scans = Scan::of_primaries(link, timeout_ms).await?;
    let (mut scanned, mut total) = (0, Some(0));
    for scan in &mut scans {
        let info = within(timeout_ms, Info::query(&mut scan.connection, "keyspace")).await;
        total = total.zip(info.ok()).map(|(total, info)| total + info.keys(link.address.database));
    }

    let times = Times { at_ms: None, deadline_ms: timeout_ms, send_until_ms: u64::MAX };
    let usage_of = |name: &Vec<u8>| {
        let query = |(policy, _)| link.query(&script, name[..].into(), ScriptRequest::usage(policy, None), times);
        try_join_all((0..).zip(view).map(query))
    };
    let pattern = format!("{}*", script.prefix);
    for mut scan in scans {
        while let Some(names) = scan.next_page(&pattern, PAGE).await? {
            let replies = async { try_join_all(names.iter().map(usage_of)).await.map_err(io::Error::other) };
            for (name, replies) in names.iter().zip(within(timeout_ms, replies).await?) {
                if let Some((kind, bytes)) = key::parse(&script.prefix, name) {
                    on_key(
                        kind,
                        bytes,
                        replies.into_iter().map(|reply| Usage::from_reply(&reply.decision())).collect(),
                    );
                }
            }
            scanned += PAGE;
            on_progress(scanned, total);
        }
    }
    Ok(())
}
