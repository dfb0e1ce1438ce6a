//! Assembles the Lua script. Each variant is built once, and shared by all limiters of the process.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use core::sync::atomic::AtomicBool;
use once_cell::race::OnceBox;
use ratelimit_core::PolicyData;
use ratelimit_core::driver::hex;
use sha1_smol::Sha1;

/// The files of the algorithms, in the order of their numbers.
const ALGORITHMS: [&str; 3] = [lua!("fixed_window"), lua!("token_bucket"), lua!("sliding_window")];

/// What precedes the algorithms, for one kind of connection.
pub(crate) struct Form {
    shebang: &'static str,
    encoding: &'static str,
    /// Indexed by the set of algorithms, one bit each.
    sources: [OnceBox<Source>; 1 << ALGORITHMS.len()],
}

/// For a binary-safe connection.
pub(crate) static BINARY: Form = Form::new("", lua!("binary"));
/// For a client that only carries strings.
pub(crate) static PLAIN: Form = Form::new("", lua!("plain"));
/// Makes Upstash lock only the command's key instead of the database. Other servers reject the flag.
pub(crate) static KEY_LOCKING: Form = Form::new("#!lua flags=allow-key-locking\n", lua!("plain"));

pub(crate) struct Source {
    pub(crate) text: Arc<str>,
    /// The SHA-1 of the text, for `EVALSHA`.
    pub(crate) hash: Arc<str>,
    /// Whether the text went through any user's client. A server that still lacks it replies `NOSCRIPT`.
    pub(crate) was_sent: AtomicBool,
}

impl Form {
    const fn new(shebang: &'static str, encoding: &'static str) -> Form {
        Form { shebang, encoding, sources: [const { OnceBox::new() }; 1 << ALGORITHMS.len()] }
    }

    /// Returns the script with only the algorithms that the policies use, because the server runs all of it at each call.
    pub(crate) fn source(&self, policies: &[PolicyData]) -> &Source {
        let set = policies.iter().fold(0_usize, |set, policy| set | 1 << (policy.number - 1));
        self.sources[set].get_or_init(|| {
            let used = ALGORITHMS.into_iter().enumerate().filter(|(bit, _)| set >> bit & 1 == 1).map(|(_, text)| text);
            let head = [self.shebang, lua!("struct"), self.encoding, lua!("begin")];
            let text: String = head.into_iter().chain(used).chain([lua!("step")]).collect();
            let hash = hex(&Sha1::from(&text).digest().bytes()).into();
            Box::new(Source { text: text.into(), hash, was_sent: AtomicBool::new(false) })
        })
    }
}
