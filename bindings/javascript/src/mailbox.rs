//! Events for JavaScript to handle. Any thread can add to them.

use crate::Mutex;
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::task::Wake;
use alloc::vec::Vec;
use core::task::Waker;
use core::{fmt, mem};

type Notifier = Box<dyn Fn() -> bool + Send>;

/// A thread-safe queue of events for JavaScript: woken calls and warnings.
#[derive(Default)]
pub struct Mailbox(Mutex<Contents>);

#[derive(Default)]
struct Contents {
    woken: VecDeque<u32>,
    warnings: Vec<String>,
    notifier: Option<Notifier>,
    is_notified: bool,
}

impl Mailbox {
    /// Sets the callback for new events. It must return whether it scheduled JavaScript to drain the mailbox; if so, it
    /// is not called again until that has happened.
    pub fn listen(&self, notifier: impl Fn() -> bool + Send + 'static) {
        self.0.lock().notifier = Some(Box::new(notifier));
    }

    /// Adds a warning.
    pub fn warn(&self, text: &str) {
        let text = text.into();
        self.add(|contents| contents.warnings.push(text));
    }

    /// Returns a waker for the call with this ID.
    pub(crate) fn waker(self: &Arc<Mailbox>, call: u32) -> Waker {
        Arc::new(CallWaker { call, mailbox: Arc::clone(self) }).into()
    }

    /// Moves the IDs of woken calls into `list`. Returns their count, and whether there are warnings.
    pub(crate) fn take_woken(&self, list: &mut [f64]) -> (usize, bool) {
        let mut contents = self.0.lock();
        contents.is_notified = false;
        let count = list.iter_mut().map_while(|to| contents.woken.pop_front().map(|call| *to = call.into())).count();
        (count, !contents.warnings.is_empty())
    }

    pub(crate) fn take_warnings(&self) -> Vec<String> {
        mem::take(&mut self.0.lock().warnings)
    }

    fn add(&self, change: impl FnOnce(&mut Contents)) {
        let mut contents = self.0.lock();
        change(&mut contents);
        contents.is_notified = contents.is_notified || contents.notifier.as_ref().is_some_and(|notify| notify());
    }
}

struct CallWaker {
    call: u32,
    mailbox: Arc<Mailbox>,
}

impl Wake for CallWaker {
    fn wake(self: Arc<CallWaker>) {
        self.mailbox.add(|contents| contents.woken.push_back(self.call));
    }
}

impl fmt::Debug for Mailbox {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Mailbox")
    }
}
