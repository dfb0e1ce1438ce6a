//! Runs the operation and formats the result. There is no fallback: a store failure is an error.

use super::list::list;
use super::{KeyArgs, KeyCommand, LimiterArgs};
use crate::address::write_key;
use crate::failure::Failure;
use crate::text::{grouped, printable, span};
use ratelimit_any::{AsKey, Decision, HAS_FILE_STORE, Handle, Key, KeyRef, Kind, OpenError, Options, Policy, Usage};
use ratelimit_core::driver::{Operation, Reply};
use serde_json::{Value, json};
use std::fmt::Display;
use std::io::{Write, stderr};
use std::time::Duration;

/// Generous, because an operator may have high latency to the store.
pub(super) const DEADLINE_MS: u64 = 5_000;

pub(crate) fn run(command: &KeyCommand) -> Result<String, Failure> {
    let args = match command {
        KeyCommand::List { limiter, top } => return list(limiter, &open(limiter)?, *top as usize),
        KeyCommand::Show(args) | KeyCommand::Reset(args) | KeyCommand::Block { key: args, .. } => args,
    };
    let (handle, parts, json) = (open(&args.limiter)?, Key::parts(&args.parts), args.limiter.json);
    let key = if let [plain] = &args.parts[..] { plain.as_key() } else { parts.as_key() };
    let title = printable(format!("{} in {}", args.parts.join(", "), args.limiter.name).as_bytes());
    if let KeyCommand::Reset(_) = command {
        return Ok(match ask(&handle, Operation::Reset(key))?.count() > 0 {
            was_stored if json => format!("{}\n", json!({ "was_stored": was_stored })),
            true => format!("{title}: reset\n"),
            false => format!("{title}: not stored\n{}", hint(args)),
        });
    }
    let mut decision = ask(&handle, Operation::Decide { key, cost: 1, take: false })?.decision();
    let usage = handle.usage(key).wait().map_err(|error| Failure::Store(error.to_string()))?;
    let is_show = matches!(command, KeyCommand::Show(_));
    if let KeyCommand::Block { for_ms, .. } = *command {
        decision = ask(&handle, Operation::Block { key, for_ms })?.decision();
        if !decision.blocked {
            return Err(Failure::Store(format!("{title} was not blocked: {}", state(&decision))));
        }
    }
    if !json {
        let lines = handle.policies().iter().zip(&usage).filter(|_| is_show).map(usage_line);
        let hint = if is_in_use(&usage) { String::new() } else { hint(args) };
        return Ok(format!("{title}: {}\n{}{hint}", state(&decision), String::from_iter(lines)));
    }
    let Decision { kind, blocked, policy, limit, retry_after_ms, .. } = decision;
    let (kind, remaining) = (kind.as_str(), Reply::Decision(decision).count());
    let mut fields = json!({
        "kind": kind, "blocked": blocked, "remaining": remaining, "limit": limit, "policy": policy,
        "retry_after_ms": retry_after_ms,
    });
    if is_show {
        fields["usage"] = usage_json(&usage);
    }
    Ok(format!("{fields}\n"))
}

/// Returns whether a key differs from one that was never seen.
pub(super) fn is_in_use(usage: &[Usage]) -> bool {
    usage.iter().any(|usage| usage.blocked || usage.used > 0)
}

pub(super) fn usage_json(usage: &[Usage]) -> Value {
    let fields = |&Usage { policy, limit, used, remaining, reset_after_ms, blocked, .. }| {
        json!({
            "policy": policy, "limit": limit, "used": used, "remaining": remaining, "reset_after_ms": reset_after_ms,
            "blocked": blocked,
        })
    };
    usage.iter().map(fields).collect()
}

fn usage_line((policy, usage): (&Policy, &Usage)) -> String {
    let reset = match (policy, usage.reset_after_ms) {
        (_, 0) => String::new(),
        (Policy::FixedWindow { .. }, ms) => format!(", resets in {}", span(ms)),
        (_, ms) => format!(", more in {}", span(ms)),
    };
    format!("  {policy}: {} used, {} left{reset}\n", grouped(usage.used.into()), grouped(usage.remaining.into()))
}

fn open(args: &LimiterArgs) -> Result<Handle, Failure> {
    let store = args.store.trim().to_ascii_lowercase();
    if let Some(scheme) = ["memory://", "cluster://"].into_iter().find(|scheme| store.starts_with(scheme)) {
        let or_file = if HAS_FILE_STORE { " or file://" } else { "" };
        return Err(usage(format!("--store is {scheme}, which only the service reaches; write redis://{or_file}")));
    }
    let options = Options::new()
        .name(&args.name)
        .address(&args.store)
        .deadline(Duration::from_millis(DEADLINE_MS))
        .existing_only();
    let options = options.on_warning(|text| drop(writeln!(stderr(), "warning: {text}")));
    let handle = options.open(&args.limit.policies).map_err(|error| match &error {
        OpenError::Io { source, .. } if source.kind() == std::io::ErrorKind::NotFound => {
            usage(format!("{error}; write --store, --name and --limit as the service does"))
        }
        OpenError::Address(_) | OpenError::EmptyName | OpenError::Option(_) => usage(error),
        _ => Failure::Store(error.to_string()),
    })?;
    match &args.with_limits {
        Some(view) => handle.with_policies(&view.policies).map_err(|error| usage(format!("--with-limits: {error}"))),
        None => Ok(handle),
    }
}

fn ask(handle: &Handle, operation: Operation<KeyRef<'_>>) -> Result<Reply, Failure> {
    handle.start_strict(operation).wait().map_err(|error| Failure::Store(error.to_string()))
}

/// Suggests what to check when a key has no counters, since the store cannot detect a mistyped key.
fn hint(args: &KeyArgs) -> String {
    let mut text = String::from("The key had no counts. The service may use another key or limit.\n");
    text += "Give all parts of the key. --limit must be the text that the service opens, not a plan.\n";
    for part in &args.parts {
        let mut key = Vec::new();
        write_key(part.as_bytes(), 64, &mut key);
        if key != part.as_bytes() {
            text += &format!("For a web limit by address write {}.\n", printable(&key));
        }
    }
    text
}

/// Describes the decision of a peek.
fn state(peek: &Decision) -> String {
    let (limit, wait) = (grouped(peek.limit.into()), span(peek.retry_after_ms.unwrap_or(0)));
    match peek.kind {
        Kind::Allowed => format!("{} of {limit} left", grouped(Reply::Decision(*peek).count())),
        Kind::Denied if peek.blocked => format!("blocked, the next call passes in {wait}"),
        Kind::Denied => format!("0 of {limit} left, the next call passes in {wait}"),
        Kind::Saturated => "the key is new, and the store has no room for it".to_owned(),
        Kind::ExceedsLimit => "a limit is 0; give the key's own limits with --with-limits".to_owned(),
    }
}

fn usage(text: impl Display) -> Failure {
    Failure::Usage(text.to_string())
}
