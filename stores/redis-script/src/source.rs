//! Assembles the Lua script. Each variant is built once, and shared by all limiters of the process.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use core::sync::atomic::AtomicBool;
use once_cell::race::OnceBox;
use ratelimit_core::driver::hex;
use ratelimit_core::{Policy, Window};
use sha1_smol::Sha1;

/// The files of functions that only some policies need.
const PARTS: [&[&str]; 2] = [&[SLIDING_WINDOW, REFUND_LOG], &[lua!("calendar")]];
const SLIDING_WINDOW: &str = lua!("sliding_window");
const REFUND_LOG: &str = lua!("refund_log");

/// Returns the parts that policies need, one bit each.
pub(crate) fn parts_of(policies: &[Policy]) -> usize {
    let calendar = |policy: &Policy| usize::from(matches!(policy.window(), Window::Calendar { .. })) << 1;
    policies.iter().fold(0, |parts, policy| parts | usize::from(policy.data().number == 3) | calendar(policy))
}

/// What precedes `begin.lua`, for one kind of connection.
pub(crate) struct Form {
    shebang: &'static str,
    encoding: &'static str,
    /// Takes a lease's ID off the argument.
    id_encoding: &'static str,
    /// Indexed by the set of parts.
    sources: [OnceBox<Source>; 1 << PARTS.len()],
    lease_source: OnceBox<Source>,
}

/// For a binary-safe connection.
pub(crate) static BINARY: Form = Form::new("", lua!("binary"), lua!("binary_id"));
/// For reading a page of `SCAN` on such a connection.
pub(crate) static PAGE: Form = Form::new("", lua!("page"), lua!("binary_id"));
/// For a client that only carries strings.
pub(crate) static PLAIN: Form = Form::new("", lua!("plain"), lua!("plain_id"));
/// Makes Upstash lock only the command's key instead of the database. Other servers reject the flag.
pub(crate) static KEY_LOCKING: Form = Form::new("#!lua flags=allow-key-locking\n", lua!("plain"), lua!("plain_id"));

pub(crate) struct Source {
    pub(crate) text: Arc<str>,
    /// The SHA-1 of the text, for `EVALSHA`.
    pub(crate) hash: Arc<str>,
    /// Whether the text went through any user's client. A server that still lacks it replies `NOSCRIPT`.
    pub(crate) was_sent: AtomicBool,
}

impl Source {
    fn new(text: String) -> Box<Source> {
        let hash = hex(&Sha1::from(&text).digest().bytes()).into();
        Box::new(Source { text: text.into(), hash, was_sent: AtomicBool::new(false) })
    }
}

impl Form {
    const fn new(shebang: &'static str, encoding: &'static str, id_encoding: &'static str) -> Form {
        let sources = [const { OnceBox::new() }; 1 << PARTS.len()];
        Form { shebang, encoding, id_encoding, sources, lease_source: OnceBox::new() }
    }

    /// Returns the script with only these [parts](parts_of), because the server creates their functions at each call.
    pub(crate) fn source(&self, parts: usize) -> &Source {
        self.sources[parts].get_or_init(|| {
            let mut text = [self.shebang, lua!("struct"), self.encoding, lua!("begin")].concat();
            for (bit, files) in PARTS.iter().enumerate() {
                if parts >> bit & 1 == 1 {
                    text += &files.concat();
                }
            }
            Source::new(text + lua!("step"))
        })
    }

    /// Returns the script for leases with IDs. It is a separate one, so that rate checks do not pay for it.
    pub(crate) fn lease_source(&self) -> &Source {
        self.lease_source.get_or_init(|| {
            let head = [self.shebang, lua!("struct"), self.id_encoding, self.encoding, lua!("begin")];
            let body = [SLIDING_WINDOW, lua!("lease_read"), REFUND_LOG, lua!("lease")];
            Source::new([head.concat(), body.concat()].concat())
        })
    }
}
