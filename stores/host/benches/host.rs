//! A check through a file, beside a limiter in memory and beside one command of Redis, with one process and with four.
//!
//! Redis gets a single INCR on a Unix socket for each check. No rate limiter on Redis does less.

use ratelimit_bench::{Ratio, at_most, note, write};
use ratelimit_core::{Limiter, Policy};
use ratelimit_host::HostLimiter;
use std::error::Error;
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, fs, hint, io, thread};

const LIMIT: &str = "4000000000/hour";
const CHECKS: u32 = 20_000;
const COMMANDS: u32 = 1_000;

fn open(folder: &Path) -> Result<HostLimiter, Box<dyn Error>> {
    Ok(HostLimiter::open(folder, "bench", &Policy::parse_stack(LIMIT)?)?)
}

fn keys() -> Vec<String> {
    (0..1_000).map(|client| format!("203.0.113.{client}")).collect()
}

/// Checks so many keys in turn.
fn check_all(limiter: &HostLimiter, keys: &[String], count: u32) {
    for key in keys.iter().cycle().take(count as usize) {
        hint::black_box(limiter.check(key));
    }
}

struct Redis {
    process: Child,
    socket: std::path::PathBuf,
}

impl Drop for Redis {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait());
    }
}

impl Redis {
    fn start(folder: &Path) -> io::Result<Redis> {
        let socket = folder.join("redis");
        let mut command = Command::new("redis-server");
        command.args(["--port", "0", "--save", "", "--appendonly", "no", "--unixsocket"]).arg(&socket);
        let redis = Redis { process: command.stdout(Stdio::null()).spawn()?, socket };
        let is_up = (0..500).any(|_| {
            thread::sleep(Duration::from_millis(10));
            redis.connect().is_ok()
        });
        if is_up { Ok(redis) } else { Err(io::Error::other("redis-server does not answer")) }
    }

    fn connect(&self) -> io::Result<UnixStream> {
        UnixStream::connect(&self.socket)
    }
}

fn increment_all(redis: &mut UnixStream, keys: &[String], count: u32) {
    let mut answer = [0; 64];
    for key in keys.iter().cycle().take(count as usize) {
        let command = format!("*2\r\n$4\r\nINCR\r\n${}\r\n{key}\r\n", key.len());
        let read = redis.write_all(command.as_bytes()).and_then(|()| redis.read(&mut answer));
        assert!(read.is_ok_and(|count| count > 2 && answer[0] == b':'), "Redis does not count");
    }
}

/// Runs three more processes like this one until it is dropped.
struct Others(Vec<Child>);

impl Others {
    fn start(kind: &str, folder: &Path) -> io::Result<Others> {
        let start = |_| Command::new(env::current_exe()?).env("HOST_BENCH", kind).env("HOST_FOLDER", folder).spawn();
        let others = (0..3).map(start).collect::<io::Result<_>>().map(Others);
        thread::sleep(Duration::from_millis(200));
        others
    }
}

impl Drop for Others {
    fn drop(&mut self) {
        self.0.iter_mut().for_each(|child| _ = (child.kill(), child.wait()));
    }
}

fn run_as_other(kind: &str) -> Result<(), Box<dyn Error>> {
    let folder = env::var_os("HOST_FOLDER").ok_or("HOST_FOLDER is not set")?;
    let (folder, keys) = (Path::new(&folder), keys());
    if kind == "redis" {
        let mut redis = UnixStream::connect(folder.join("redis"))?;
        loop {
            increment_all(&mut redis, &keys, COMMANDS);
        }
    }
    let limiter = open(folder)?;
    loop {
        check_all(&limiter, &keys, CHECKS);
    }
}

/// Compares time for one operation in rounds: first a check, then a command.
fn beside_redis(name: &str, limiter: &HostLimiter, redis: &Redis) -> Result<Ratio, Box<dyn Error>> {
    let (keys, mut stream) = (keys(), redis.connect()?);
    let ours = || check_all(limiter, &keys, COMMANDS);
    Ok(at_most(name, 0.02, COMMANDS, ours, || increment_all(&mut stream, &keys, COMMANDS)))
}

/// Compares checks of sliding windows that remember 20,000 grants and 10. Each allowed one replaces the oldest grant.
fn long_beside_short(name: &str, folder: &Path, is_allowed: bool) -> Result<Ratio, Box<dyn Error>> {
    let checks = |grants: u64| -> Result<_, Box<dyn Error>> {
        let limiter = HostLimiter::open(
            folder,
            &format!("{name}-{grants}"),
            &Policy::parse_stack(&format!("sliding {grants}/{grants}ms"))?,
        )?;
        let mut now_ms = limiter.now_ms();
        let mut check = move |is_allowed| {
            now_ms += u64::from(is_allowed);
            assert!(limiter.check_at("ada", now_ms, 1).is_ok_and(|decision| decision.is_allowed() == is_allowed));
        };
        (0..grants).for_each(|_| check(true));
        Ok(move || (0..CHECKS).for_each(|_| check(is_allowed)))
    };
    Ok(at_most(name, 3.0, CHECKS, checks(20_000)?, checks(10)?))
}

fn main() -> Result<(), Box<dyn Error>> {
    if let Ok(kind) = env::var("HOST_BENCH") {
        return run_as_other(&kind);
    }
    let folder = tempfile::tempdir_in(if Path::new("/dev/shm").is_dir() { "/dev/shm" } else { "/tmp" })?;
    let (limiter, keys) = (open(folder.path())?, keys());
    let in_memory: Limiter = LIMIT.parse()?;
    let check_in_memory = || {
        for key in keys.iter().cycle().take(CHECKS as usize) {
            hint::black_box(in_memory.check(key));
        }
    };
    let mut ratios =
        vec![at_most("host-beside-memory", 25.0, CHECKS, || check_all(&limiter, &keys, CHECKS), check_in_memory)];
    ratios.push(long_beside_short("host-long-log-allowed", folder.path(), true)?);
    ratios.push(long_beside_short("host-long-log-denied", folder.path(), false)?);
    match Redis::start(folder.path()) {
        Ok(redis) => {
            ratios.push(beside_redis("host-beside-redis", &limiter, &redis)?);
            let _others = (Others::start("host", folder.path())?, Others::start("redis", folder.path())?);
            ratios.push(beside_redis("host-beside-redis-with-4-processes", &limiter, &redis)?);
        }
        Err(error) => note(&format!("not compared with Redis: {error}")),
    }
    write("host", &ratios)?;
    fs::remove_dir_all(folder.path())?;
    Ok(())
}
