//! The warnings about `max_identities`, and about a bucket that is too small for its rate.

use crate::for_stores;
use crate::store::{Kind, Store, open};
use ratelimit_any::{Handle, Options};
use ratelimit_core::ManualClock;
use std::sync::mpsc;

const FULL: &str = "is full, so new keys are denied as saturated; raise max_identities, which is 1";

/// Each kind of call that needs room for a new key.
const CALLS: [fn(&Handle); 5] = [
    |handle| assert!(!handle.check("bob").wait().is_allowed()),
    |handle| assert!(!handle.with_limits("sliding 9/day").unwrap().check("bob").wait().is_allowed()),
    |handle| assert!(!handle.charge("bob", 1).wait().unwrap().is_allowed()),
    |handle| assert!(!handle.block("bob", 1_000).wait().unwrap().blocked),
    |handle| drop(handle.consume("bob", 1, None)),
];

fn the_first_saturated_decision_warns(kind: Kind) {
    let store = Store::start(kind);
    for (index, call) in CALLS.into_iter().enumerate() {
        let handle = open(&store.options().max_identities(1), "sliding 1/day");
        assert_eq!([(); 2].map(|()| handle.check("ada").wait().is_allowed()), [true, false]);
        assert_eq!(store.warnings("").len(), index);
        call(&handle);
        call(&handle);
        let expected = format!("the store of the limit {:?} ({}) {FULL}", handle.name(), store.address);
        assert_eq!(store.warnings("")[index..], [expected]);
    }
}
for_stores!(the_first_saturated_decision_warns: memory, folder);

#[test]
fn a_limiter_without_a_store_warns_once_a_minute() {
    for call in CALLS {
        let ((sender, warnings), clock) = (mpsc::channel(), ManualClock::default());
        let options = Options::new().on_warning(move |text| sender.send(text.to_owned()).unwrap());
        let handle = open(&options.max_identities(1).clock(clock.clone()), "sliding 1/day");
        assert!(handle.check("ada").wait().is_allowed());
        for (now_ms, count) in [(0, 1), (59_999, 0), (60_000, 1)] {
            clock.set(now_ms).unwrap();
            call(&handle);
            let expected = vec![format!("the limiter \"sliding 1/day\" {FULL}"); count];
            assert_eq!(warnings.try_iter().collect::<Vec<_>>(), expected);
        }
    }
}

#[test]
#[ignore = "needs redis"]
fn a_full_fallback_allows_new_keys_and_warns_once() {
    let mut store = Store::start(Kind::Redis);
    store.server = None;
    let handle = open(&store.options().max_identities(1), "sliding 1/day");
    assert_eq!(["ada", "bob", "eve"].map(|key| handle.check(key).wait().is_allowed()), [true; 3]);
    assert_eq!(store.warnings("has a local fallback that is full, so its counters are reset").len(), 1);
}

#[test]
#[cfg(target_os = "linux")]
fn an_open_file_keeps_its_cap_with_a_warning() {
    let store = Store::start(Kind::Folder);
    let options = store.options().max_identities(5);
    let _open = [open(&options, "sliding 1/day"), open(&options, "sliding 1/day")];
    // A path opens the file again, as another process does. A URL shares the open one.
    let by_path = options.clone().folder(store.folder.path());
    let larger = |options: &Options| options.clone().max_identities(9);
    for (options, count) in [
        (by_path.clone(), 0),
        (larger(&by_path).existing_only(), 0),
        (larger(&by_path), 1),
        (larger(&options), 2),
        (larger(&options), 2),
    ] {
        open(&options, "sliding 1/day");
        assert_eq!(store.warnings("").len(), count);
    }
    assert_eq!(store.warnings("stays 5, because its file is in use, so 9 is ignored").len(), 2);
}

fn a_small_bucket_warns_when_it_is_opened(kind: Kind) {
    let store = Store::start(kind);
    open(&store.options(), "bucket 50 + 50000/second");
    assert_eq!(store.warnings("would reach its rate"), [""; 0]);
    let handle = open(&store.options(), "9/day; bucket 10 + 50000/second");
    handle.with_limits("5/day; bucket 10 + 50000/second").unwrap();
    assert_eq!(store.warnings("a capacity of 50 would reach its rate").len(), 1);
}
for_stores!(a_small_bucket_warns_when_it_is_opened: memory, folder);
