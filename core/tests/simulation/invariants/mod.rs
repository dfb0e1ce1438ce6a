//! The invariants of `../README.md`. They judge the history, and never look into the driver.

mod blocks;
mod denials;
mod deny_cache;
mod evidence;
mod fail_open;
mod fallback;
mod freezes;
mod grants;
mod liveness;
mod provisional;
mod rates;
mod resends;
mod round_trips;
mod swap;
mod usage;
mod visibility;
mod waits;
mod windows;

use crate::history::{CallRecord, History};

/// Each violated rule, with the call that shows it.
#[derive(Default)]
struct Violations(Vec<(String, usize)>);

impl Violations {
    /// `rule` starts with the number and name of its invariant.
    fn require(&mut self, holds: bool, call: &CallRecord, rule: &str) {
        if !holds {
            self.0.push((rule.to_owned(), call.id));
        }
    }
}

pub(crate) fn check(history: &History<'_>) -> Vec<(String, usize)> {
    let checks = [
        grants::check,
        fail_open::check,
        fallback::check,
        blocks::check,
        deny_cache::check,
        liveness::check,
        visibility::check,
        provisional::check,
        usage::check,
        windows::check,
        denials::check,
        waits::check,
        round_trips::check,
        freezes::check,
        swap::check,
        rates::check,
        resends::check,
    ];
    let mut violations = Violations::default();
    checks.iter().for_each(|check| check(history, &mut violations));
    violations.0
}
