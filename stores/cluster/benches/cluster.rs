//! A check in a process that asks another one, beside a check in Redis, with one call at a time and with 64.
//!
//! Both use TCP on this machine without encryption. A second cluster with a secret shows what encryption costs. The last
//! comparison is with INCR, the least that any rate limiter on Redis does.

use ratelimit_bench::{Ratio, at_most, note, value_at_most, write};
use ratelimit_cluster::{Cluster, ClusterConfig};
use ratelimit_core::Policy;
use ratelimit_redis::Redis;
use ratelimit_shared::{OnStoreError, Shared, SharedOptions, Store};
use redis::aio::MultiplexedConnection;
use std::env;
use std::error::Error;
use std::future::Future;
use std::io::{self, Read};
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::sleep;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

const LIMIT: &str = "4000000000/hour";
const SECRET: &str = "an example of a secret, 32 bytes";
const CALLS: u32 = 4_000;

/// A process that ends with the benchmark.
struct Other(Child);

impl Drop for Other {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

fn free_port() -> io::Result<u16> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?.port())
}

fn join(port: u16, other: u16, is_encrypted: bool) -> Result<Cluster, Box<dyn Error>> {
    let config = ClusterConfig::new([format!("127.0.0.1:{other}")]).listen(format!("127.0.0.1:{port}"));
    // The connection with Redis is on this runtime too.
    let config = config.runtime(tokio::runtime::Handle::current());
    Ok(Cluster::join(if is_encrypted { config.secret(SECRET) } else { config })?)
}

fn open(store: &dyn Store) -> Result<Shared, Box<dyn Error>> {
    let options = SharedOptions::new().on_store_error(OnStoreError::Deny);
    Ok(options.open(&Policy::parse_stack(LIMIT)?, "bench", store)?)
}

/// Decides until the benchmark ends.
async fn decide([plain, encrypted]: [u16; 2]) -> Result<(), Box<dyn Error>> {
    let clusters = [join(plain, plain, false)?, join(encrypted, encrypted, true)?];
    for cluster in &clusters {
        open(cluster)?.check("ada").await;
    }
    tokio::task::spawn_blocking(|| io::stdin().read(&mut [0])).await??;
    Ok(())
}

async fn connect(port: u16) -> redis::RedisResult<MultiplexedConnection> {
    redis::Client::open(("127.0.0.1", port))?.get_multiplexed_async_connection().await
}

/// Makes calls from `tasks` tasks, and notes how long each took.
fn run<F: Future<Output = ()> + Send + 'static>(
    runtime: &Runtime,
    tasks: u32,
    times: &Arc<Mutex<Vec<Duration>>>,
    call: impl Fn(u32) -> F + Clone + Send + 'static,
) {
    let started = (0..tasks).map(|task| {
        let (call, times) = (call.clone(), times.clone());
        runtime.spawn(async move {
            let mut own = Vec::new();
            for number in (task..CALLS).step_by(tasks as usize) {
                let start = Instant::now();
                call(number).await;
                own.push(start.elapsed());
            }
            times.lock().expect("no task fails").extend(own);
        })
    });
    let started: Vec<_> = started.collect();
    started.into_iter().for_each(|task| runtime.block_on(task).expect("no task fails"));
}

/// A way to decide, or to count.
#[derive(Clone)]
enum Peer {
    Limiter(Arc<Shared>),
    Increment(MultiplexedConnection),
}

impl Peer {
    async fn call(mut self, number: u32) {
        let key = format!("203.0.113.{}", number % 1_000);
        let is_right = match &mut self {
            Peer::Limiter(limiter) => limiter.check(&key).await.is_allowed(),
            Peer::Increment(redis) => redis::cmd("INCR").arg(&key).query_async::<u64>(redis).await.is_ok(),
        };
        assert!(is_right, "a call failed");
    }
}

fn compare(runtime: &Runtime, name: &str, tasks: u32, ours: &Peer, theirs: &Peer) -> Vec<Ratio> {
    let name = format!("{name}-{tasks}");
    let times = [Arc::default(), Arc::default()];
    let run = |peer: &Peer, times| {
        let peer = peer.clone();
        run(runtime, tasks, times, move |number| peer.clone().call(number));
    };
    let time = at_most(&name, 1.0, CALLS, || run(ours, &times[0]), || run(theirs, &times[1]));
    note(&format!("{:.0} a second against {:.0}", 1e9 / time.ns[0], 1e9 / time.ns[1]));
    let [ours, theirs] = times.map(|times: Arc<Mutex<Vec<Duration>>>| {
        let mut times = times.lock().expect("no task fails");
        times.sort();
        [50, 99].map(|percent| times[times.len() * percent / 100].as_secs_f64() * 1e6)
    });
    let median = value_at_most(&format!("{name}-p50"), 1.0, ours[0] / theirs[0]);
    note(&format!(
        "p50 {:.0} µs against {:.0} µs, p99 {:.0} µs against {:.0} µs",
        ours[0], theirs[0], ours[1], theirs[1]
    ));
    vec![time, median]
}

fn main() -> Result<(), Box<dyn Error>> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    if let (Ok(plain), Ok(encrypted)) = (env::var("CLUSTER_PLAIN"), env::var("CLUSTER_ENCRYPTED")) {
        return runtime.block_on(decide([plain.parse()?, encrypted.parse()?]));
    }
    let (plain, encrypted, redis) = (free_port()?, free_port()?, free_port()?);
    let mut command = Command::new("redis-server");
    command.args(["--port", &redis.to_string(), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"]);
    let Ok(server) = command.stdout(Stdio::null()).spawn() else {
        note("not compared with Redis: install redis-server");
        return Ok(());
    };
    let _server = Other(server);
    let mut command = Command::new(env::current_exe()?);
    command.env("CLUSTER_PLAIN", plain.to_string()).env("CLUSTER_ENCRYPTED", encrypted.to_string());
    let _other = Other(command.stdin(Stdio::piped()).spawn()?);
    sleep(Duration::from_secs(1));
    let in_redis = Peer::Limiter(Arc::new(open(&Redis::new(&format!("redis://127.0.0.1:{redis}"))?)?));
    let increment = Peer::Increment(runtime.block_on(connect(redis))?);
    let join = |decider| runtime.block_on(async { join(free_port()?, decider, decider == encrypted) });
    let [plain, encrypted] = [join(plain)?, join(encrypted)?].map(|cluster| open(&cluster).map(Arc::new));
    let [plain, encrypted] = [Peer::Limiter(plain?), Peer::Limiter(encrypted?)];
    let mut ratios = Vec::new();
    for tasks in [1, 64] {
        ratios.extend(compare(&runtime, "cluster-beside-redis", tasks, &plain, &in_redis));
        ratios.extend(compare(&runtime, "cluster-with-secret-beside-redis", tasks, &encrypted, &in_redis));
        ratios.extend(compare(&runtime, "cluster-beside-incr", tasks, &plain, &increment));
    }
    Ok(write("cluster", &ratios)?)
}
