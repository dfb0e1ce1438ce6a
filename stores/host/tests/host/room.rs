//! A file takes room as keys come, and limits on when there is none.

use crate::common::{BUCKET, Calls, file, open, options};
use crate::worker;
use ratelimit_any::Options;
use ratelimit_core::Kind;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::mpsc;

#[test]
fn a_file_grows_with_its_keys() {
    let folder = tempfile::tempdir().unwrap();
    let [first, second] = [0, 1].map(|_| open(folder.path(), BUCKET, u32::MAX.into()));
    let metadata = || fs::metadata(file(folder.path())).unwrap();
    assert_eq!((second.len(), metadata().len()), (0, 16_384));
    assert!((0..10_000).all(|key| first.allow(key.to_string())));
    assert!((0..10_000).all(|key| second.remaining(key.to_string()).wait().unwrap() == 9_999));
    assert!(metadata().len() <= 16_384 + 10_000 * 144);
    assert!(metadata().blocks() * 512 >= metadata().len(), "the room is not reserved");
}

/// Each case runs in a process of its own, because it limits the length of all files that the process writes.
#[test]
fn without_room_no_call_passes_uncounted() {
    for case in ["opening", "keys", "log"] {
        let folder = tempfile::tempdir().unwrap();
        let mut child = worker::start(&format!("room {case}"), folder.path());
        worker::result(&mut child);
        assert!(child.wait().unwrap().success(), "{case}");
    }
}

pub(crate) fn run(folder: &Path, case: &str) {
    match case {
        "opening" => opening(folder),
        "keys" => keys(folder),
        _ => log(folder),
    }
    println!("result 0");
}

fn set_room(bytes: Option<u64>) {
    let maximum = getrlimit(Resource::Fsize).maximum;
    setrlimit(Resource::Fsize, Rlimit { current: bytes.or(maximum), maximum }).unwrap();
}

fn opening(folder: &Path) {
    set_room(Some(8_192));
    let error = options(folder, "test").open_str(BUCKET).unwrap_err();
    set_room(None);
    assert!(error.to_string().starts_with("cannot get room for "), "{error}");
    assert_eq!(fs::metadata(file(folder)).unwrap().len(), 0);
    assert!(open(folder, BUCKET, 100).allow("ada"), "the empty file is not used");
}

fn keys(folder: &Path) {
    set_room(Some(65_536));
    let (sender, warnings) = mpsc::channel();
    let options = Options::new().on_warning(move |text| sender.send(text.to_owned()).unwrap());
    let limiter = options.folder(folder).name("login").open_str("sliding 2/10s").unwrap();
    let kind = |key: &str, now_ms| limiter.check_at(key, now_ms, 1).unwrap().kind;
    let fill = |now_ms| (0..1_000).filter(|key| kind(&format!("{now_ms} {key}"), now_ms) == Kind::Allowed).count();
    // 480 slots, without the first one and the reserve.
    assert_eq!(fill(5_000), 415);
    let refused = limiter.peek_at("new", 10_000, 1).unwrap();
    assert_eq!((refused.kind, refused.degraded, refused.retry_after_ms), (Kind::Saturated, false, Some(1_000)));
    assert_eq!([kind("5000 0", 10_000), kind("5000 0", 10_000)], [Kind::Allowed, Kind::Denied]);
    let warnings: Vec<_> = warnings.try_iter().collect();
    let says = format!("the file of \"login\" in {} cannot grow", folder.display());
    assert!(warnings.len() == 1 && warnings[0].starts_with(&says), "{warnings:?}");
    // Keys that have ended make room, before a sweep is due.
    assert_eq!(fill(15_000), 414);
    set_room(None);
    assert_eq!(fill(15_001), 1_000);
}

fn log(folder: &Path) {
    set_room(Some(32_768));
    // Standard error may be a file that is already longer than this limit.
    let options = Options::new().on_warning(|_| {});
    let limiter = options.folder(folder).name("test").open_str("sliding 5000/10s").unwrap();
    let decisions = (0..3_000).map(|now_ms| limiter.check_at("ada", now_ms, 1).unwrap());
    let (taken, refused): (Vec<_>, Vec<_>) = decisions.partition(|decision| decision.is_allowed());
    assert!((1_000..1_300).contains(&taken.len()), "{}", taken.len());
    assert!(refused.iter().all(|decision| decision.kind == Kind::Saturated && !decision.degraded));
    assert_eq!(limiter.refund_at("ada", &taken[500], 3_000), Ok(1));
    // The log goes on in the room of the 101 grants that are out.
    assert_eq!(limiter.check_at("ada", 10_100, 1).unwrap().remaining as usize, 5_000 - taken.len() + 101);
    set_room(None);
}
