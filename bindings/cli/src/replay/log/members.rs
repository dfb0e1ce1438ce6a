//! Finds members of a JSON object by name, without parsing the values of the others.

use super::is_value;
use super::request::Part;
use foldhash::fast::RandomState;
use indexmap::IndexSet;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::fmt;

/// A name of a member. With dots it can also lead through objects.
#[derive(Debug)]
pub(super) struct Name {
    pub(super) whole: usize,
    /// The member before the first dot, and the rest after it.
    pub(super) nested: Option<(usize, String)>,
    part: Part,
}

/// The names of the members that are needed.
pub(super) type Members = IndexSet<String, RandomState>;
/// The values of these members, and the number of bytes after the object.
type Found<'a> = (Vec<Option<&'a RawValue>>, usize);
/// The names under which one field is looked for, the best first.
pub(super) type Names = Vec<Name>;

/// Returns whether a byte can stand around or between the objects of an array.
fn is_separator(byte: u8) -> bool {
    matches!(byte, b'[' | b']' | b',' | b' ' | b'\t')
}

/// Removes what separates the objects of an array.
pub(super) fn trim_array(text: &[u8]) -> &[u8] {
    let start = text.iter().position(|&byte| !is_separator(byte)).unwrap_or(text.len());
    &text[start..]
}

/// Removes the separators after a text's last object.
fn trim_array_end(text: &[u8]) -> &[u8] {
    match text.iter().rposition(|&byte| !is_separator(byte)) {
        Some(last) if text[last] == b'}' => &text[..=last],
        _ => text,
    }
}

/// Notes the members that these names need.
pub(super) fn resolve<'a>(members: &mut Members, names: impl IntoIterator<Item = (&'a str, Part)>) -> Names {
    let mut member = |name: &str| members.insert_full(name.to_owned()).0;
    let resolved = names.into_iter().map(|(name, part)| Name {
        whole: member(name),
        nested: name.split_once('.').map(|(head, rest)| (member(head), rest.to_owned())),
        part,
    });
    resolved.collect()
}

/// Returns the values of the members that have one, in the order of the names.
pub(super) fn values<'a>(names: &'a [Name], found: &'a [Option<&'a RawValue>]) -> impl Iterator<Item = Cow<'a, str>> {
    // A line has few of the many names, so they are ruled out first.
    let is_present = |name: &&Name| {
        found[name.whole].is_some() || name.nested.as_ref().is_some_and(|(head, _)| found[*head].is_some())
    };
    names.iter().filter(is_present).filter_map(|name| {
        let whole = found[name.whole].and_then(text_of);
        let value = whole
            .filter(|value| is_value(value.as_bytes()))
            .or_else(|| name.nested.as_ref().and_then(|(head, rest)| found[*head].and_then(|raw| inside(raw, rest))))?;
        let part = name.part.of(value.as_bytes()).filter(|part| is_value(part))?;
        if part.len() == value.len() { Some(value) } else { Some(String::from_utf8_lossy(part).into_owned().into()) }
    })
}

/// Returns a member of an object.
pub(super) fn member<'a>(object: &'a RawValue, name: &str) -> Option<&'a RawValue> {
    inner_members(object, [name])[0]
}

/// Returns the last member of each of a few names. A value that is not an object has none.
pub(super) fn inner_members<'a, const N: usize>(value: &'a RawValue, names: [&str; N]) -> [Option<&'a RawValue>; N] {
    let mut found = [None; N];
    let object = Object { index_of: |name: &str| names.iter().position(|other| *other == name), found: &mut found };
    let json = value.get();
    let is_read = json.starts_with('{') && serde_json::Deserializer::from_str(json).deserialize_map(object).is_ok();
    if is_read { found } else { [None; N] }
}

/// Looks for a name in an inner object.
fn inside<'a>(raw: &'a RawValue, name: &str) -> Option<Cow<'a, str>> {
    let text = |value: Option<&'a RawValue>| value.and_then(text_of).filter(|text| is_value(text.as_bytes()));
    let Some((head, rest)) = name.split_once('.') else { return text(member(raw, name)) };
    let [whole, object] = inner_members(raw, [name, head]);
    text(whole).or_else(|| inside(object?, rest))
}

/// Returns the text of a value. An array of strings, as Caddy logs the lines of a header, becomes a list with commas.
pub(super) fn text_of(raw: &RawValue) -> Option<Cow<'_, str>> {
    if !raw.get().starts_with('[') {
        return scalar(raw);
    }
    serde_json::from_str::<Vec<String>>(raw.get()).ok().map(|lines| lines.join(", ").into())
}

/// Returns the text of a value, or `None` for null, an object and an array.
pub(super) fn scalar(raw: &RawValue) -> Option<Cow<'_, str>> {
    let json = raw.get();
    match json.as_bytes().first()? {
        b'"' if json.contains('\\') => serde_json::from_str(json).ok().map(Cow::Owned),
        b'"' => json.get(1..json.len() - 1).map(Cow::Borrowed),
        b'{' | b'[' | b'n' => None,
        _ => Some(Cow::Borrowed(json)),
    }
}

/// Reads the first object of a text. Returns the last member of each name, and the number of bytes after the object.
pub(super) fn members<'a>(json: &'a [u8], names: &Members) -> Result<Found<'a>, serde_json::Error> {
    // Without its comma, an item of an array needs no second reading below.
    let mut reader = serde_json::Deserializer::from_slice(trim_array_end(json));
    let mut found = vec![None; names.len()];
    reader.deserialize_map(Object { index_of: |name: &str| names.get_index_of(name), found: &mut found })?;
    let Err(error) = reader.end() else { return Ok((found, 0)) };
    // Something follows. The library returns the length of an object only if it reads the object again.
    after_object(json).map(|rest| (found, rest.len())).ok_or(error)
}

/// Returns the objects that follow the first one of a text. Returns `None` if there is no first, or other text follows.
pub(crate) fn after_object(text: &[u8]) -> Option<&[u8]> {
    let json = trim_array(text);
    if !json.starts_with(b"{") {
        return None;
    }
    let mut objects = serde_json::Deserializer::from_slice(json).into_iter::<IgnoredAny>();
    objects.next()?.ok()?;
    let rest = trim_array(&json[objects.byte_offset()..]);
    (rest.is_empty() || rest.starts_with(b"{")).then_some(rest)
}

/// Puts the members of an object into `found`, at the indexes of their names.
struct Object<'f, 'de, F> {
    index_of: F,
    found: &'f mut [Option<&'de RawValue>],
}

impl<'de, F: Fn(&str) -> Option<usize>> Visitor<'de> for Object<'_, 'de, F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(member) = map.next_key_seed(Member(&self.index_of))? {
            match member {
                Some(index) => self.found[index] = Some(map.next_value()?),
                None => {
                    map.next_value::<IgnoredAny>()?;
                }
            }
        }
        Ok(())
    }
}

/// Finds the index of a member's name, without storing the name.
struct Member<F>(F);

impl<'de, F: Fn(&str) -> Option<usize>> DeserializeSeed<'de> for Member<F> {
    type Value = Option<usize>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<F: Fn(&str) -> Option<usize>> Visitor<'_> for Member<F> {
    type Value = Option<usize>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a name")
    }

    fn visit_str<E: serde::de::Error>(self, name: &str) -> Result<Self::Value, E> {
        Ok(self.0(name))
    }
}
