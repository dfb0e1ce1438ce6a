//! Server errors that need special handling. They are matched by their text, because clients drop or wrap error codes,
//! and so does Redis 6 for a script's commands.

/// The reply is not in the script's format.
pub const UNEXPECTED_REPLY: &str = "the answer is none of the script";

/// The client did not send a command, because all its connections were in use. That says nothing about the server.
pub const NOT_SENT: &str = "the client has not answered earlier commands";

/// Returns an error without the arguments that a server or client quotes: they can be a password or a key.
pub fn without_arguments(error: &str) -> &str {
    [", with args", ", command was"].iter().fold(error, |error, quote| error.split(quote).next().unwrap_or(error))
}

/// Returns whether the server rejected a write for lack of memory.
pub fn is_out_of_memory(error: &str) -> bool {
    error.contains("command not allowed when used memory")
}

/// Returns whether the server did not run a script because it does not know the hash.
pub fn is_unknown_script(error: &str) -> bool {
    error.contains("NOSCRIPT") || error.contains("No matching script")
}

/// Returns whether the user may not run a command, given as `'eval'`.
pub fn is_forbidden(error: &str, command: &str) -> bool {
    (error.starts_with("NOPERM") || error.contains("no permissions")) && error.contains(command)
}
