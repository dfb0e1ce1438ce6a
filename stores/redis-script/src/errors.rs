//! The errors of a server that need more than a warning. They are known by their words, because clients drop their codes or
//! wrap them, and so does Redis 6 for the commands of a script.

/// The answer has another form than the script gives it.
pub const UNEXPECTED_REPLY: &str = "the answer is none of the script";

/// A client has not sent a command, because all its connections were in use. That says nothing about the server.
pub const NOT_SENT: &str = "the client has not answered earlier commands";

/// Returns an error without the arguments that a server or client quotes: they can be a password or a key.
pub fn without_arguments(error: &str) -> &str {
    [", with args", ", command was"].iter().fold(error, |error, quote| error.split(quote).next().unwrap_or(error))
}

/// Returns whether the server has no room for a write.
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
