//! Captures the warnings of each thread separately, because other tests run meanwhile.

use std::cell::RefCell;
use std::sync::Once;

/// What a process logs when it becomes the leader after a loss.
pub(crate) const LEADS_AFTER_LOSS: &str = "now leads after a member was lost";

thread_local! {
    static LOGGED: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// The warnings of this thread since `capture`.
pub(crate) struct Warnings;

impl Warnings {
    pub(crate) fn capture() -> Warnings {
        static INSTALL: Once = Once::new();
        INSTALL.call_once(|| {
            log::set_logger(&Warnings).unwrap();
            log::set_max_level(log::LevelFilter::Warn);
        });
        LOGGED.take();
        Warnings
    }

    /// Returns how many contain the text.
    pub(crate) fn count(&self, text: &str) -> usize {
        LOGGED.with_borrow(|logged| logged.iter().filter(|warning| warning.contains(text)).count())
    }
}

impl log::Log for Warnings {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        LOGGED.with_borrow_mut(|logged| logged.push(record.args().to_string()));
    }

    fn flush(&self) {}
}
