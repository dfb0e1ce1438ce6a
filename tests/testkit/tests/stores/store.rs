//! Starts a store of each kind, and other processes that use it.

use crate::proxy::delayed;
use crate::swap_table::Table;
use ratelimit_any::{Handle, Options, Policy, SwapStore};
use ratelimit_testkit::redis::{Server, valkey};
use ratelimit_testkit::{PostgresServer, free_port};
use std::io::{BufRead, BufReader, stdin};
use std::process::{self, Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{env, thread};
use tempfile::TempDir;

pub(crate) const MINUTE: Duration = Duration::from_secs(60);
pub(crate) const LONG_DEADLINE: Duration = MINUTE;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Memory,
    Folder,
    Redis,
    Valkey,
    Cluster,
    Postgres,
    /// PostgreSQL behind PgBouncer in transaction mode.
    Pgbouncer,
    /// Blocking functions over a map.
    Swap,
    /// Async functions over a map that loses and delays swaps.
    LossySwap,
}

impl Kind {
    pub(crate) fn named(name: &str) -> Kind {
        let all = [
            Kind::Memory,
            Kind::Folder,
            Kind::Redis,
            Kind::Valkey,
            Kind::Cluster,
            Kind::Postgres,
            Kind::Pgbouncer,
            Kind::Swap,
            Kind::LossySwap,
        ];
        all.into_iter().find(|kind| format!("{kind:?}").eq_ignore_ascii_case(&name.replace('_', ""))).unwrap()
    }

    pub(crate) fn is_remote(self) -> bool {
        !matches!(self, Kind::Memory | Kind::Folder)
    }
}

/// What serves a remote store. It stops when this value is dropped.
pub(crate) enum Running {
    Redis(Server),
    Postgres(PostgresServer),
    /// The leader of a cluster.
    Leader(Process),
}

pub(crate) struct Store {
    pub(crate) kind: Kind,
    pub(crate) address: String,
    pub(crate) server: Option<Running>,
    pub(crate) folder: TempDir,
    /// Replaces the address.
    pub(crate) swap: Option<(Table, SwapStore)>,
    /// The port of the server, and the one at which clients reach it.
    ports: (u16, u16),
    round_trip: Duration,
    warnings: Arc<Mutex<Vec<String>>>,
}

impl Store {
    pub(crate) fn start(kind: Kind) -> Store {
        Store::start_away(kind, 0)
    }

    pub(crate) fn start_away(kind: Kind, round_trip_ms: u64) -> Store {
        serve_if_asked();
        let (port, round_trip) = (free_port(), Duration::from_millis(round_trip_ms));
        let (ports, folder) = ((port, delayed(port, round_trip)), tempfile::tempdir().unwrap());
        let (address, server, warnings) = Default::default();
        let table = Table::default();
        let swap = match kind {
            Kind::Swap => Some((table.clone(), table.blocking_store())),
            Kind::LossySwap => Some((table.clone(), table.lossy_store())),
            _ => None,
        };
        let mut store = Store { kind, address, server, folder, swap, ports, round_trip, warnings };
        store.start_server();
        store.address = store.address_for_a_process();
        store
    }

    pub(crate) fn start_server(&mut self) {
        let (port, far) = self.ports;
        let redis = |program: &str| Running::Redis(Server::start_at(port, program, &["--requirepass", "hunter2"]));
        self.server = Some(match self.kind {
            Kind::Memory | Kind::Folder | Kind::Swap | Kind::LossySwap => return,
            Kind::Redis => redis("redis-server"),
            Kind::Valkey => redis(&valkey()),
            Kind::Postgres => Running::Postgres(PostgresServer::start(&["--port", &port.to_string()])),
            Kind::Pgbouncer => Running::Postgres(PostgresServer::start(&["--port", &port.to_string(), "--pooler"])),
            Kind::Cluster => {
                let address =
                    format!("cluster://127.0.0.1:{far}?listen=127.0.0.1:{port}&announce=127.0.0.1:{far}&name={port}");
                Running::Leader(Process::checking(&address, 0).0)
            }
        });
    }

    pub(crate) fn address_for_a_process(&self) -> String {
        let (port, far) = self.ports;
        match self.kind {
            Kind::Memory => "memory://".to_owned(),
            Kind::Swap | Kind::LossySwap => String::new(),
            Kind::Folder => format!("file://{}", self.folder.path().display()),
            Kind::Redis | Kind::Valkey => format!("redis://:hunter2@127.0.0.1:{far}"),
            Kind::Postgres | Kind::Pgbouncer => format!("postgres://test:hunter2@127.0.0.1:{far}/postgres"),
            Kind::Cluster => {
                let own = free_port();
                let announced = delayed(own, self.round_trip);
                format!("cluster://127.0.0.1:{far}?listen=127.0.0.1:{own}&announce=127.0.0.1:{announced}&name={port}")
            }
        }
    }

    /// Returns the options of a new limit, with a deadline that an overloaded machine does not miss.
    pub(crate) fn options(&self) -> Options {
        self.default_options().deadline(LONG_DEADLINE)
    }

    /// Returns the same with the default deadline, for a burst test or a store that holds its reply back.
    pub(crate) fn default_options(&self) -> Options {
        static NAMES: AtomicU64 = AtomicU64::new(0);
        let (name, warnings) = (format!("api-{}", NAMES.fetch_add(1, Ordering::Relaxed)), Arc::clone(&self.warnings));
        let options = Options::new().name(&name).on_warning(move |text| warnings.lock().unwrap().push(text.into()));
        match &self.swap {
            Some((_, store)) => options.store(Arc::new(store.clone())),
            None => options.address(&self.address),
        }
    }

    /// Opens a new limit, and waits until the store works.
    pub(crate) fn open(&self, limit: &str) -> Handle {
        open_ready(&self.options(), limit)
    }

    pub(crate) fn warnings(&self, part: &str) -> Vec<String> {
        self.warnings.lock().unwrap().iter().filter(|text| text.contains(part)).cloned().collect()
    }

    /// Sends the server a signal, such as -STOP.
    pub(crate) fn signal(&self, signal: &str) {
        match self.server.as_ref().unwrap() {
            Running::Redis(server) => server.signal(&signal[1..]),
            Running::Postgres(server) => drop(server.run(signal)),
            Running::Leader(Process(leader)) => ratelimit_testkit::process::signal(leader, &signal[1..]),
        }
    }
}

/// Returns options with a long deadline, for a store that the test provides itself.
pub(crate) fn named(name: &str) -> Options {
    Options::new().name(name).deadline(LONG_DEADLINE)
}

pub(crate) fn open(options: &Options, limit: &str) -> Handle {
    options.open(&Policy::parse_stack(limit).unwrap()).unwrap()
}

pub(crate) fn open_ready(options: &Options, limit: &str) -> Handle {
    let handle = open(options, limit);
    handle.ready(MINUTE).wait().unwrap();
    handle
}

/// A process that is killed when this value is dropped.
pub(crate) struct Process(Child);

impl Process {
    /// Starts a process whose first calls are so many checks of a limit of 5. Returns its stats: allowed, busy and failed.
    pub(crate) fn checking(address: &str, checks: u32) -> (Process, [u64; 3]) {
        // It runs the current test, up to `serve_if_asked`.
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["--exact", thread::current().name().unwrap(), "--include-ignored", "--nocapture"]);
        command.env("STORE_SUITE", format!("{checks} {address}")).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = Process(command.spawn().unwrap());
        let mut lines = BufReader::new(process.0.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
        let stats = lines.find_map(|line| serde_json::from_str(line.split_once("stats ")?.1).ok()).unwrap();
        (process, stats)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

fn serve_if_asked() {
    let Ok(job) = env::var("STORE_SUITE") else { return };
    let (checks, address) = job.split_once(' ').unwrap();
    let handle = Handle::open("sliding 5/hour", "first-calls", address).unwrap();
    for _ in 0..checks.parse().unwrap() {
        let _ = handle.check("ada").wait();
    }
    handle.ready(MINUTE).wait().unwrap();
    let stats = handle.stats();
    println!("stats {:?}", [stats.allowed, stats.busy, stats.failed]);
    // Until the test ends.
    let _ = stdin().read_line(&mut String::new());
    process::exit(0);
}
