//! One limit in the file store, in a cluster and in Redis, all on this machine.

use crate::Outcome;
use crate::keys::Keys;
use crate::process::Process;
use crate::rounds::{alternate, is_wanted, report};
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
const TURNS: u32 = 5;

pub(crate) fn run(url: &str, folder: &str) -> Outcome {
    let (runtime, keys) = (Runtime::new()?, Keys::new(5_000));
    let row = |what, limiter: &Arc<Handle>, tasks, calls| {
        if is_wanted(what, "") {
            for [seconds] in alternate(TURNS, calls, [&|| runtime.block_on(check_all(limiter, keys, tasks, calls))]) {
                let (unit, value) = if tasks == 1 { ("s", seconds) } else { ("/s", seconds.recip()) };
                report(what, "", unit, value, None);
            }
        }
    };
    let at = |name, address: &str| open(&Options::new().name(name).address(address));
    let (_leader, address) = Process::start(Command::new(env::current_exe()?).arg("decide"))?;
    let redis = at("plain", url)?;
    row("file store, sequential", &at("file", &format!("file://{folder}"))?, 1, 50_000);
    row("cluster, sequential", &join(&free_address()?, &address)?, 1, 500);
    row("Redis, sequential", &redis, 1, 500);
    row("one Redis server, 256 in flight", &redis, 256, 5_000);
    row("the same with `join_keys=true`", &at("joined", &format!("{url}?join_keys=true"))?, 256, 5_000);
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
    open(&Options::new().name("fixed").store(Arc::new(cluster)))
}

fn open(options: &Options) -> Outcome<Arc<Handle>> {
    let limiter = options.open(&Policy::parse_stack(LIMIT)?)?;
    limiter.ready(Duration::from_secs(30)).wait()?;
    Ok(Arc::new(limiter))
}

async fn check_all(limiter: &Arc<Handle>, keys: Keys, tasks: usize, calls: u32) {
    let task = |first| {
        let limiter = Arc::clone(limiter);
        async move {
            for number in (first..calls as usize).step_by(tasks) {
                let decision = limiter.check(keys.get(number)).await;
                assert!(decision.is_allowed() && !decision.degraded, "the store did not allow a call: {decision:?}");
            }
        }
    };
    (0..tasks).map(task).collect::<JoinSet<()>>().join_all().await;
}
