//! `ratelimit key show` without `--name`: a key under each limit of the catalog that has counts for it, or denies it.

use super::KeyArgs;
use super::key_state::{KeyState, is_in_use};
use super::limits::{EMPTY_CATALOG, catalogs};
use super::listed_key::printable_json;
use super::location::Location;
use super::operate::{open, read_state, title, warn_of_addresses};
use crate::calendar;
use crate::failure::Failure;
use crate::text::printable;
use serde_json::{Value, json};

struct Found<'a> {
    name: &'a str,
    last_used_ms: u64,
    /// The name has several policy strings, so this one may have been abandoned.
    has_siblings: bool,
    state: KeyState,
}

pub(super) fn show_all(args: &KeyArgs, location: &Location) -> Result<String, Failure> {
    let catalogs = catalogs(location)?;
    let (mut found, mut unused) = (Vec::new(), Vec::new());
    for catalog in &catalogs {
        let (name, found_before) = (&catalog.name[..], found.len());
        for entry in &catalog.entries {
            let state = open(&args.limiter, name, location, &entry.policies)
                .and_then(|handle| read_state(args, &handle))
                .map_err(|failure| Failure::Store(format!("{}: {failure}", title(args, name))))?;
            if is_in_use(&state.usage) || !state.peek.is_allowed() {
                found.push(Found {
                    name,
                    last_used_ms: entry.last_used_ms,
                    has_siblings: catalog.entries.len() > 1,
                    state,
                });
            }
        }
        if found.len() == found_before {
            unused.push(name);
        }
    }
    warn_of_addresses(args, found.iter().flat_map(|found| &found.state.usage));
    if args.limiter.json {
        let limits = Value::from_iter(found.iter().map(Found::json));
        return Ok(printable_json(&json!({ "limits": limits, "no_counts": unused })) + "\n");
    }
    if catalogs.is_empty() {
        return Ok(EMPTY_CATALOG.into());
    }
    let mut text = String::from_iter(found.iter().map(|found| found.text(args)));
    if !unused.is_empty() {
        text += &format!("no counts in: {}\n", printable(unused.join(", ").as_bytes()));
    }
    if found.is_empty() {
        text += "The service may use another key. Give all parts of the key.\n";
    }
    Ok(text)
}

impl Found<'_> {
    fn text(&self, args: &KeyArgs) -> String {
        let mut title = title(args, self.name);
        if self.has_siblings {
            title += &format!(" (limit last used {} UTC)", calendar::text(self.last_used_ms));
        }
        self.state.text(&title)
    }

    fn json(&self) -> Value {
        let mut fields = self.state.json();
        (fields["name"], fields["last_used_ms"]) = (self.name.into(), self.last_used_ms.into());
        fields
    }
}
