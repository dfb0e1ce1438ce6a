//! `ratelimit key show` without `--name`: a key under each limit of the catalog that has counts for it, or denies it.

use super::KeyArgs;
use super::credential;
use super::key_state::{KeyState, is_in_use};
use super::limits::{EMPTY_CATALOG, catalogs};
use super::listed_key::printable_json;
use super::location::Location;
use super::operate::{open, title, title_of, warn_of_addresses};
use super::read::read_states;
use super::unsearched::{full_catalog_notes, full_catalogs, list_command, more_parts_note};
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
    let (mut found, mut unused, mut list_commands) = (Vec::new(), Vec::new(), Vec::new());
    for catalog in &catalogs {
        let (name, found_before) = (&catalog.name[..], found.len());
        let has_siblings = catalog.entries.len() > 1;
        for entry in &catalog.entries {
            let states = open(&args.limiter, name, location, &entry.policies)
                .and_then(|handle| read_states(args, &handle))
                .map_err(|failure| Failure::Store(format!("{}: {failure}", title(args, name))))?;
            for state in states {
                if is_in_use(&state.usage) || !state.peek.is_allowed() {
                    found.push(Found { name, last_used_ms: entry.last_used_ms, has_siblings, state });
                }
            }
        }
        if found.len() == found_before {
            unused.push(name);
            for entry in &catalog.entries {
                list_commands.push(list_command(&args.limiter, name, has_siblings.then_some(&entry.policies)));
            }
        }
    }
    warn_of_addresses(args, found.iter().flat_map(|found| &found.state.usage));
    if args.limiter.json {
        let limits = Value::from_iter(found.iter().map(Found::json));
        let fields = json!({
            "limits": limits, "no_counts": unused, "list_commands": list_commands,
            "full_catalogs": full_catalogs(&catalogs),
        });
        return Ok(printable_json(&fields) + "\n");
    }
    if catalogs.is_empty() {
        return Ok(EMPTY_CATALOG.into());
    }
    let mut text = String::from_iter(found.iter().map(|found| found.text(args)));
    if !unused.is_empty() {
        text += &format!("no counts in: {}\n", printable(unused.join(", ").as_bytes()));
    }
    if found.is_empty() {
        text += "The service may use another key.\n";
        text += &credential::unused_note(&args.parts);
    }
    if !list_commands.is_empty() {
        text += &more_parts_note(&list_commands);
    }
    Ok(text + &full_catalog_notes(&catalogs))
}

impl Found<'_> {
    fn text(&self, args: &KeyArgs) -> String {
        let mut title = title_of(&self.state, args, self.name);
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
