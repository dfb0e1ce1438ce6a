//! Processes are killed at random moments, also inside a change of the table.

use crate::common::{BUCKET, Calls, LOG, open};
use crate::worker::{self, TREE};
use std::hash::{BuildHasher, RandomState};
use std::thread::sleep;
use std::time::Duration;

#[test]
fn a_killed_process_loses_nothing_of_others() {
    kill_processes(25);
}

#[test]
#[ignore = "manual: takes minutes; make host-kills runs it"]
fn a_thousand_killed_processes_lose_nothing_of_others() {
    kill_processes(1_000);
}

/// Kills processes that use three tables, two at a time.
fn kill_processes(kills: u64) {
    let folder = tempfile::tempdir().unwrap();
    // This process has the files open, so nobody else checks them from the start.
    let (bucket, log) = (open(folder.path(), BUCKET, 5_000), open(folder.path(), LOG, 5_000));
    let tree = open(folder.path(), TREE, 10);
    (0..200).for_each(|time| _ = tree.check_at("ada", time, 1));
    let (random, mut taken, mut lost) = (RandomState::new(), 0, 0);
    for pair in 0..kills / 2 {
        let names = [0, 1].map(|one| format!("process-{}", 2 * pair + one));
        let mut children = names.each_ref().map(|name| worker::start(&format!("count {name}"), folder.path()));
        children.iter_mut().for_each(|child| _ = worker::result(child));
        for child in &mut children {
            sleep(Duration::from_micros(random.hash_one(child.id()) % 1_000));
            child.kill().unwrap();
            child.wait().unwrap();
        }
        let counted = names.each_ref().map(|name| {
            let bytes = std::fs::read(folder.path().join(name)).unwrap();
            u64::from_le_bytes(bytes.try_into().unwrap())
        });
        let now = 10_000 - u64::from(bucket.remaining("ada").wait().unwrap());
        let counted: u64 = counted.iter().sum();
        // A process can die between a decision and its note of it.
        assert!((counted..=counted + 2).contains(&now), "pair {pair}: {now} permits taken, {counted} noted");
        (taken, lost) = (taken + now, lost + now - counted);
        for name in &names {
            assert_eq!(bucket.remaining(name.as_str()).wait().unwrap(), 9_999, "the key of {name} was lost");
            assert!(log.remaining(name.as_str()).wait().unwrap() < 300, "the log of {name} was lost");
        }
        assert!(bucket.reset("ada").wait().unwrap() && !bucket.reset("ada").wait().unwrap());
        for name in &names {
            (0..7).for_each(|other| _ = bucket.reset(format!("{name} {other}")).wait().unwrap());
        }
        // The last call may have begun a sweep, and so moved the window, before it was killed.
        assert!((1..=999_801).contains(&tree.remaining_at("ada", 0).unwrap()), "grants were lost");
        let keys = 2 * (pair + 1);
        assert_eq!((bucket.len(), log.len()), (keys, keys), "the number of keys is wrong");
    }
    println!("{kills} kills, {taken} permits taken, {lost} of them not noted");
}
