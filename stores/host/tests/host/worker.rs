//! What the tests run in processes of their own: this program again, with a task in its environment.

use crate::common::{BUCKET, Calls, LOG, open, options};
use std::env;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

/// Windows in which two processes with ten waiting threads each get half of what they want.
pub(crate) const WINDOWS: &str = "10/100ms";
/// A log with a grant in each millisecond, which is never full.
pub(crate) const TREE: &str = "sliding 1000000/200ms";

/// Starts a task in a new process.
pub(crate) fn start(task: &str, folder: &Path) -> Child {
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["--exact", "worker::run", "--ignored", "--nocapture"]).stdout(Stdio::piped());
    command.env("HOST_TASK", task).env("HOST_FOLDER", folder).spawn().unwrap()
}

/// Waits for the line that a task prints.
pub(crate) fn result(child: &mut Child) -> u64 {
    let lines = BufReader::new(child.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
    let result = lines.filter_map(|line| line.strip_prefix("result ").map(str::to_owned)).next();
    result.expect("the process printed no result").parse().unwrap()
}

/// Lets tasks that call `wait_for_start` begin, once all are ready.
pub(crate) fn start_together(children: &mut [Child], folder: &Path) {
    children.iter_mut().for_each(|child| _ = result(child));
    File::create(folder.join("start")).unwrap();
}

fn wait_for_start(folder: &Path) {
    println!("result 0");
    while !folder.join("start").exists() {
        thread::sleep(Duration::from_millis(20));
    }
}

#[test]
#[ignore = "helper: other tests run it in processes of their own"]
fn run() {
    let Ok(task) = env::var("HOST_TASK") else { return };
    let folder = PathBuf::from(env::var_os("HOST_FOLDER").unwrap());
    // The test harness writes the name of the test without a line break.
    println!();
    match task.split_once(' ').unwrap() {
        ("check", limit) => println!("result {}", check(&folder, limit)),
        ("fill", own) => println!("result {}", fill(&folder, own)),
        ("count", own) => count(&folder, own),
        ("room", case) => crate::room::run(&folder, case),
        ("contend", _) => contend(&folder),
        ("hold", "emulated") => {
            forget_robust_locks();
            hold(&folder);
        }
        ("hold", _) => hold(&folder),
        ("wait", _) => println!("result {}", wait(&folder)),
        _ => panic!("no such task: {task}"),
    }
}

/// Checks one key often; returns how many calls were allowed.
fn check(folder: &Path, limit: &str) -> usize {
    let limiter = open(folder, limit, 100);
    (0..4_000).filter(|_| limiter.allow("ada")).count()
}

/// Checks many keys of this process; returns how many were allowed.
fn fill(folder: &Path, own: &str) -> usize {
    let limiter = open(folder, BUCKET, 1_000);
    (0..1_000).filter(|number| limiter.allow(format!("{own}-{number}"))).count()
}

/// Uses a table until the process is killed. The file `own` has the number of permits that it took from "ada".
fn count(folder: &Path, own: &str) {
    let (bucket, log) = (open(folder, BUCKET, 5_000), open(folder, LOG, 5_000));
    assert!(bucket.allow(own) && log.allow(own));
    let tree = open(folder, TREE, 10);
    let from_ms = tree.peek_at("ada", 0, 1).unwrap().at_ms + 1;
    let file = File::create(folder.join(own)).unwrap();
    let mut taken = 0_u64;
    for turn in 0.. {
        let other = format!("{own} {}", turn % 7);
        taken += u64::from(bucket.allow("ada"));
        file.write_all_at(&taken.to_le_bytes(), 0).unwrap();
        // Keys come and go, and logs grow.
        let _ = (bucket.check(&*other).wait(), bucket.reset(&*other).wait().unwrap(), log.check(own).wait());
        // A tree gets and loses nodes all the time.
        assert!(!tree.check_at("ada", from_ms + turn, 1).unwrap().degraded);
        if turn == 0 {
            println!("result 0");
        }
    }
}

/// Ten threads wait for a key again and again; returns how many of the first 300 permits they got.
fn wait(folder: &Path) -> usize {
    let limiter = open(folder, WINDOWS, 100);
    let first_300 = open(&folder.join("total"), LOG, 100);
    wait_for_start(folder);
    let count = || {
        let decisions = (0..).map(|_| limiter.consume("ada", 1, None).wait().unwrap());
        decisions.take_while(|decision| decision.is_allowed() && first_300.allow("ada")).count()
    };
    thread::scope(|scope| {
        let threads: Vec<_> = (0..10).map(|_| scope.spawn(count)).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).sum()
    })
}

/// Checks one key for longer than the default deadline. Prints how many calls the file allowed.
fn contend(folder: &Path) {
    let limiter = options(folder, "test").open_str(LOG).unwrap();
    wait_for_start(folder);
    let until_ms = limiter.now_ms() + 1_500;
    let decisions = (0..).map_while(|_| (limiter.now_ms() < until_ms).then(|| limiter.check("ada").wait()));
    println!("result {}", decisions.filter(|decision| decision.is_allowed() && !decision.degraded).count());
    assert_eq!(limiter.stats().failed, 0);
}

/// Keeps the kernel from releasing this thread's locks when it dies, as under qemu-user.
#[allow(unsafe_code, reason = "no safe function makes this system call")]
fn forget_robust_locks() {
    // SAFETY: the kernel only stores the null pointer. The second argument is the size of a list's head.
    assert_eq!(unsafe { libc::syscall(libc::SYS_set_robust_list, 0_usize, 3 * size_of::<usize>()) }, 0);
}

fn hold(folder: &Path) {
    let limiter = open(folder, "100/second", 100);
    println!("result 0");
    loop {
        let _ = limiter.peek("ada").wait().unwrap();
    }
}
