//! One limit in the file store, in a cluster and in Redis, all on this machine.

use crate::Outcome;
use crate::keys::Keys;
use crate::process::Process;
use crate::rounds::compare;
use ratelimit_any::{Handle, Options};
use ratelimit_cluster::{Cluster, ClusterConfig};
use ratelimit_core::Policy;
use std::net::TcpListener;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use std::{env, io};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

const LIMIT: &str = "4000000000/hour";
const SECRET: &str = "an example of a secret, 32 bytes";

pub(crate) fn run(url: &str, folder: &str) -> Outcome {
    let (runtime, keys) = (Runtime::new()?, Keys::new(1_000));
    let row = |what, beside, tasks, calls, ours: &Arc<Handle>, theirs: &Arc<Handle>| {
        let check = |limiter| runtime.block_on(check_all(limiter, keys, tasks, calls));
        compare(what, beside, calls, || check(ours), || check(theirs));
    };
    let at = |name, address: &str| Options::new().name(name).address(address);
    let redis = open(LIMIT, &at("fixed", url))?;
    let folder = open(LIMIT, &Options::new().name("fixed").folder(folder))?;
    row("file store", "ours in memory", 1, 100_000, &folder, &open(LIMIT, &Options::new())?);
    row("file store", "ours in Redis", 1, 4_000, &folder, &redis);

    for (what, limit, options) in [
        ("Redis, token bucket, 64 at a time", "bucket 1000000 + 10/s", at("bucket", url)),
        ("Redis, sliding window, 64 at a time", "sliding 100000/s", at("sliding", url)),
        ("Redis, `join_keys=true`, 64 at a time", LIMIT, at("joined", &format!("{url}?join_keys=true"))),
    ] {
        row(what, "our fixed window there", 64, 20_000, &open(limit, &options)?, &redis);
    }

    let (_decider, address) = Process::start(Command::new(env::current_exe()?).arg("decide"))?;
    let cluster = join(&free_address()?, &address)?;
    row("cluster", "ours in Redis", 1, 4_000, &cluster, &redis);
    row("cluster, 64 at a time", "ours in Redis", 64, 20_000, &cluster, &redis);
    Ok(())
}

/// Starts a cluster, and decides for it until the input ends.
#[expect(clippy::print_stdout, reason = "it prints its address")]
pub(crate) fn decide() -> Outcome {
    let address = free_address()?;
    let limiter = join(&address, &address)?;
    let _ = limiter.check("ada").wait();
    println!("{address}");
    io::read_to_string(io::stdin())?;
    Ok(())
}

fn free_address() -> io::Result<String> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string())
}

fn join(own: &str, other: &str) -> Outcome<Arc<Handle>> {
    let cluster = Cluster::join(ClusterConfig::new([other]).listen(own).secret(SECRET))?;
    open(LIMIT, &Options::new().name("fixed").store(Arc::new(cluster)))
}

fn open(limit: &str, options: &Options) -> Outcome<Arc<Handle>> {
    let limiter = options.open(&Policy::parse_stack(limit)?)?;
    limiter.ready(Duration::from_secs(30)).wait()?;
    Ok(Arc::new(limiter))
}

async fn check_all(limiter: &Arc<Handle>, keys: Keys, tasks: usize, calls: u32) {
    let task = |first| {
        let limiter = Arc::clone(limiter);
        async move {
            for number in (first..calls as usize).step_by(tasks) {
                let decision = limiter.check(keys.get(number % keys.len())).await;
                assert!(decision.is_allowed() && !decision.degraded, "the store did not allow a call: {decision:?}");
            }
        }
    };
    (0..tasks).map(task).collect::<JoinSet<()>>().join_all().await;
}
