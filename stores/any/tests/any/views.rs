//! The cache of views. It must change nothing but the speed of `with_limits`.

use ratelimit_any::{Handle, Options, Policy};
use ratelimit_core::Clock;
use std::sync::Arc;
use std::{ptr, thread};

fn is_cached(handle: &Handle, text: &str) -> bool {
    let [first, second] = [(); 2].map(|()| handle.with_limits(text).expect("it is valid"));
    ptr::eq(first.policies(), second.policies())
}

#[test]
fn each_string_gets_its_own_limit_and_the_cache_is_bounded() {
    let api = Handle::open("sliding 1/day", "bounded", "memory://").expect("it is valid");
    let text = |limit| format!("sliding {limit}/day");
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                for limit in (1..1_000).chain(1..1_000) {
                    let view = api.with_limits(&text(limit)).expect("it is valid");
                    assert_eq!(view.check("ada").wait().limit, limit);
                }
            });
        }
    });
    assert_eq!(api.stats().allowed + api.stats().denied, 8 * 999);
    assert!((1..=128).contains(&(1..1_000).filter(|limit| is_cached(&api, &text(*limit))).count()));
}

#[test]
fn a_long_string_is_not_kept() {
    let api = Handle::open("1/day", "long", "memory://").expect("it is valid");
    assert_eq!([256, 257].map(|length| is_cached(&api, &format!("{:length$}", "2/day"))), [true, false]);
}

#[test]
fn cached_views_do_not_keep_their_handle_alive() {
    let owned = Arc::new(0);
    let witness = Arc::downgrade(&owned);
    let options = Options::new().name("alive").address("memory://").clock(Clock::from_fn(move || *owned));
    let api = options.open(&Policy::parse_stack("1/day").expect("it is valid")).expect("it is valid");
    assert!(is_cached(&api.clone(), "2/day"));
    let view = api.with_limits("2/day").and_then(|view| view.with_limits("3/day")).expect("it is valid");
    drop((api, options));
    assert_eq!(view.check("ada").wait().remaining, 2);
    drop(view);
    assert!(witness.upgrade().is_none());
}
