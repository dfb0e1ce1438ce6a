//! Better messages for some mistakes on the command line.

use crate::passwords;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use std::ffi::OsString;

/// Returns what to write instead, if clap's own message does not help or could show a password.
pub(crate) fn hint(error: &clap::Error, arguments: &[OsString]) -> Option<String> {
    unblock(error).or_else(|| common_mistake(error, arguments)).or_else(|| misplaced_url(error, arguments))
}

/// Clap goes by spelling, so it would answer these words with their opposite, `block`.
fn unblock(error: &clap::Error) -> Option<String> {
    let Some(ContextValue::String(unknown)) = error.get(ContextKind::InvalidSubcommand) else { return None };
    if !["unblock", "un-block", "unlock"].contains(&unknown.to_ascii_lowercase().as_str()) {
        return None;
    }
    Some(format!(
        "unrecognized subcommand '{unknown}'; to lift a block and clear the counters, use ratelimit key reset"
    ))
}

fn misplaced_url(error: &clap::Error, arguments: &[OsString]) -> Option<String> {
    if let Some(ContextValue::String(value)) = error.get(ContextKind::InvalidValue)
        && passwords::may_be_in(value)
    {
        // The value's parser may quote only a piece of it, which `hide` would not find.
        return Some(passwords::misplaced(&error.get(ContextKind::InvalidArg)?.to_string()));
    }
    let message = error.to_string().strip_prefix("error: ")?.trim_end().to_owned();
    let hidden = passwords::hide(message.clone(), arguments);
    (hidden != message).then_some(hidden)
}

fn common_mistake(error: &clap::Error, arguments: &[OsString]) -> Option<String> {
    let Some(ContextValue::String(unknown)) = error.get(ContextKind::InvalidArg) else { return None };
    if error.kind() == ErrorKind::TooManyValues && unknown == "--json" {
        // Clap would quote the value, which can be a URL with a password.
        return Some("--json takes no value; write a space after it".to_owned());
    }
    if error.kind() != ErrorKind::UnknownArgument {
        return None;
    }
    let words: Vec<String> = arguments.iter().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    let (command, rest) = words.split_first()?;
    if command == "explain" && !unknown.starts_with('-') {
        let limit: Vec<&str> = rest.iter().map(String::as_str).filter(|word| !word.starts_with("--")).collect();
        return Some(format!("put the limit in quotes: ratelimit explain \"{}\"", limit.join(" ")));
    }
    if (command == "doctor" || command == "limits") && !unknown.starts_with('-') {
        // Clap would quote the argument, which can contain a password.
        return Some(format!("{command} takes one URL; put it in quotes, and write a space in it as %20"));
    }
    if command == "key" && !unknown.starts_with('-') {
        // The argument can also be the rest of a password that has a space.
        return Some("key list takes only options; pass the store as --store URL, with the URL in quotes".to_owned());
    }
    let has_suggestion = error.get(ContextKind::SuggestedArg).is_some();
    (command == "replay" && unknown.starts_with("--") && !has_suggestion)
        .then(|| format!("there is no option {unknown}. Limits are given with --limit. See ratelimit replay --help"))
}
