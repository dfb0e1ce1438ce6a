//! Every vector holds, in every way of asking.

use crate::subject::{Core, failure};
use ratelimit_core::Policy;
use ratelimit_testkit::strings::{self, Expected, PolicyString, Window};
use ratelimit_testkit::{Vectors, Way};

#[test]
fn every_vector_holds_in_every_way() {
    let vectors = Vectors::load().unwrap();
    let report = vectors.drive(&Core);
    println!("{report}");
    assert!(report.failures.is_empty(), "{} vectors failed, see above", report.failures.len());
    for way in Way::ALL {
        assert!(report.worlds(way) > 0, "no world was run as {}", way.name());
    }
    assert!(report.configs > 0 && report.texts > 0, "no configuration or no text was run");
    assert_eq!(report.left_out.len(), vectors.beyond_u64.len(), "something was left out without a reason");
}

#[test]
fn every_saved_limiter_is_restored_as_the_model_does() {
    let report = Vectors::load_saved().unwrap().drive(&Core);
    println!("{report}");
    assert!(report.failures.is_empty(), "{} vectors failed, see above", report.failures.len());
    assert!(report.worlds(Way::Check) > 30, "hardly any world was run");
}

#[test]
fn every_string_with_a_calendar_or_step_is_parsed_as_the_model_does() {
    let cases = strings::cases().unwrap();
    assert!(cases.len() > 100, "only {} cases", cases.len());
    for PolicyString { name, why, text, expect, .. } in cases {
        match (Policy::parse_stack(&text), expect) {
            (Ok(policies), Expected::Parsed { canonical, windows }) => {
                let window = |policy: &Policy| Window {
                    window_ms: policy.window().length_ms(),
                    code: policy.window().is_coded().then(|| policy.data().window_ms),
                };
                assert_eq!(policies.iter().map(window).collect::<Vec<_>>(), windows, "{name}: {why}");
                assert_eq!(policies.iter().map(Policy::to_string).collect::<Vec<_>>().join("; "), canonical, "{name}");
                assert_eq!(Policy::parse_stack(&canonical), Ok(policies), "{name}: {why}");
            }
            (Err(got), Expected::Rejected { error, advice }) => {
                assert_eq!(failure(&got), error, "{name}: {text:?}: {why}");
                assert!(got.to_string().contains(&advice.unwrap_or_default()), "{name}: {got}");
            }
            (got, expect) => unreachable!("{name}: {text:?} gives {got:?}, not {expect:?}"),
        }
    }
}
