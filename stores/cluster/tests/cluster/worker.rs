//! What the tests run in processes of their own: this program again, with its configuration in the environment.

use ratelimit_any::{Handle, OnStoreError, Options, Store};
use ratelimit_cluster::{Cluster, ClusterConfig};
use ratelimit_core::{AsKey, Policy};
use std::env;
use std::io::{BufRead, BufReader, Read, Write};
use std::ops::RangeBounds;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

pub(crate) const SECRET: &str = "an example of a secret, 32 bytes";
/// Outlasts discovery and leader changes, also on a busy machine.
const DEADLINE: Duration = Duration::from_secs(60);

/// A process of a cluster. It is killed when this is dropped.
pub(crate) struct Process {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

/// Returns ports that nobody uses.
pub(crate) fn free_ports<const N: usize>() -> [u16; N] {
    [(); N].map(|()| ratelimit_testkit::free_port())
}

impl Process {
    /// Starts a process that listens on `port` and searches the others on `ports`.
    pub(crate) fn start(port: u16, ports: &[u16]) -> Process {
        Process::start_with(port, ports, &[])
    }

    pub(crate) fn start_with(port: u16, ports: &[u16], settings: &[(&str, &str)]) -> Process {
        let addresses: Vec<_> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["--exact", "worker::run", "--ignored", "--nocapture"]);
        command.env("CLUSTER_LISTEN", format!("127.0.0.1:{port}")).env("CLUSTER_ADDRESSES", addresses.join(" "));
        command.envs(settings.iter().copied()).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let (input, output) = (child.stdin.take().unwrap(), BufReader::new(child.stdout.take().unwrap()));
        let mut process = Process { child, input, output };
        assert_eq!(process.answer(), 0);
        process
    }

    /// Gives the process a task, see `run`.
    pub(crate) fn tell(&mut self, task: &str) {
        writeln!(self.input, "{task}").unwrap();
    }

    /// Waits for the result of a task.
    pub(crate) fn answer(&mut self) -> u64 {
        let lines = self.output.by_ref().lines().map(Result::unwrap);
        let result = lines.filter_map(|line| line.strip_prefix("result ").map(str::to_owned)).next();
        result.expect("the process printed no result").parse().unwrap()
    }

    pub(crate) fn ask(&mut self, task: &str) -> u64 {
        self.tell(task);
        self.answer()
    }

    /// Repeats a task until its result is in the range.
    pub(crate) fn until(&mut self, task: &str, wanted: impl RangeBounds<u64>) {
        let began = Instant::now();
        while !wanted.contains(&self.ask(task)) {
            assert!(began.elapsed() < DEADLINE, "{task} stays at {}", self.ask(task));
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Sends a signal, such as STOP.
    pub(crate) fn signal(&self, name: &str) {
        ratelimit_testkit::process::signal(&self.child, name);
    }

    /// Ends the process without a chance to leave.
    pub(crate) fn kill(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

impl Process {
    /// Leaves the cluster in order, and ends the process.
    pub(crate) fn leave(mut self) {
        assert_eq!(self.ask("leave"), 1, "the process left without giving its counts to another one");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

struct Warnings(Mutex<Vec<String>>);

static WARNINGS: Warnings = Warnings(Mutex::new(Vec::new()));

impl log::Log for Warnings {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        self.0.lock().unwrap().push(record.args().to_string());
    }

    fn flush(&self) {}
}

/// Reads tasks and prints the result of each:
///
/// - `check LIMIT CALLS`: makes calls for one key from 8 tasks; returns how many were allowed;
/// - `load LIMIT`: does so in the background, 8 calls every 5 ms, until `stop` returns how many were allowed;
/// - `drop LIMIT CALLS`: starts calls, but does not wait for the answers;
/// - `left LIMIT`: returns how many permits a check would leave;
/// - `fill KEYS`: asks for the only permit of so many keys; returns how many were allowed;
/// - `burst LIMIT CALLS`: makes all calls at once, with default options; returns how many were allowed;
/// - `leads`, `connected`, `missing`: returns that part of the status, as a number;
/// - `logged TEXT`: returns how many warnings contain the text;
/// - `leave`, `leave MS`: leaves the cluster; returns 1 if that was in order.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "helper: other tests run it in processes of their own"]
async fn run() {
    let Ok(listen) = env::var("CLUSTER_LISTEN") else { return };
    let addresses = env::var("CLUSTER_ADDRESSES").unwrap();
    let mut config = ClusterConfig::new(addresses.split_whitespace()).listen(listen);
    let secret = env::var("CLUSTER_SECRET").unwrap_or(SECRET.into());
    if !secret.is_empty() {
        config = config.secret(secret);
    }
    if let Ok(name) = env::var("CLUSTER_NAME") {
        config = config.name(name);
    }
    if let Ok(address) = env::var("CLUSTER_ANNOUNCE") {
        config = config.announce(address);
    }
    log::set_logger(&WARNINGS).unwrap();
    log::set_max_level(log::LevelFilter::Warn);
    let cluster = Cluster::join(config).unwrap();
    // The test harness writes the name of the test without a line break.
    println!("\nresult 0");
    let (mut load, stopped) = (None, Arc::new(AtomicBool::new(false)));
    loop {
        let line = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await.unwrap();
        let Some(Ok(line)) = line else { return };
        let words: Vec<_> = line.split(' ').collect();
        let result = match words[..] {
            ["check", limit, calls] => {
                let calls = calls.parse().unwrap();
                let checks = check(open(&cluster, limit), calls, Duration::ZERO, Arc::default());
                timeout(DEADLINE, checks).await.expect("the cluster decides")
            }
            ["burst", limit, calls] => {
                let limiter = options(&cluster).open_str(limit).unwrap();
                let call = |limiter: Handle| async move { u64::from(limiter.check("ada").await.is_allowed()) };
                let tasks: JoinSet<_> = (0..calls.parse().unwrap()).map(|_: u64| call(limiter.clone())).collect();
                tasks.join_all().await.into_iter().sum()
            }
            ["leads"] => cluster.status().is_leader.into(),
            ["connected"] => cluster.status().connected.len() as u64,
            ["missing"] => cluster.status().missing.len() as u64,
            ["logged", ..] => {
                WARNINGS.0.lock().unwrap().iter().filter(|text| text.contains(&words[1..].join(" "))).count() as u64
            }
            ["drop", limit, calls] => {
                let counts = cluster.open("test", &Policy::parse_stack(limit).unwrap()).unwrap();
                (0..calls.parse().unwrap()).for_each(|_| drop(counts.decide("ada".as_key(), None, 1, true)));
                0
            }
            ["left", limit] => open(&cluster, limit).peek("ada").await.unwrap().remaining.into(),
            ["load", limit] => {
                let limiter = open(&cluster, limit);
                load = Some(tokio::spawn(check(limiter, u64::MAX, Duration::from_millis(5), stopped.clone())));
                0
            }
            ["stop"] => {
                stopped.store(true, Ordering::Relaxed);
                load.take().unwrap().await.unwrap()
            }
            ["leave"] => u64::from(cluster.leave(DEADLINE).await),
            ["leave", ms] => u64::from(cluster.leave(Duration::from_millis(ms.parse().unwrap())).await),
            ["fill", keys] => {
                let counts = cluster.open("many", &Policy::parse_stack("sliding 1/day").unwrap()).unwrap();
                let take = |key: u32| counts.decide(key.to_string().as_key(), None, 1, true);
                let mut allowed = 0;
                for answer in (0..keys.parse().unwrap()).map(take).collect::<Vec<_>>() {
                    allowed += u64::from(answer.await.unwrap().is_allowed());
                }
                allowed
            }
            _ => panic!("no such task: {line}"),
        };
        println!("result {result}");
    }
}

fn options(cluster: &Cluster) -> Options {
    Options::new().name("test").store(Arc::new(cluster.clone()))
}

/// A limiter that allows only what the cluster has granted.
fn open(cluster: &Cluster, limit: &str) -> Handle {
    let options = options(cluster).deadline(DEADLINE).on_store_error(OnStoreError::Deny);
    options.refusal_memory(Duration::ZERO).open_str(limit).unwrap()
}

async fn check(limiter: Handle, calls: u64, pause: Duration, stopped: Arc<AtomicBool>) -> u64 {
    let mut tasks = JoinSet::new();
    for number in 0..8 {
        let (limiter, stopped) = (limiter.clone(), stopped.clone());
        tasks.spawn(async move {
            let mut allowed = 0;
            for _ in (number..calls).step_by(8) {
                if stopped.load(Ordering::Relaxed) {
                    break;
                }
                allowed += u64::from(limiter.check("ada").await.is_allowed());
                if !pause.is_zero() {
                    sleep(pause).await;
                }
            }
            allowed
        });
    }
    tasks.join_all().await.into_iter().sum()
}
