//! Finds the part that each function and each constant belongs to: the first one from whose exports it can be reached.
//!
//! The linker's relocations name every reference, also those through pointers and vtables.

use crate::Result;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;
use walrus::{ExportItem, Module};
use wasmparser::{KnownCustom, Linking, Parser, Payload, RelocationType, SymbolInfo};

/// The files, each with the methods of `Engine` that need it. The first has all other exports. Each needs those before it,
/// except that those in [`STANDALONE`] need only the first.
pub const PARTS: [(&str, &str); 6] = [
    ("ratelimit", ""),
    ("all", "check_all"),
    ("http", "make_client client header_key make_terms free_terms respond missing_key refunds"),
    ("stores", "at_url in_counter in_records apply_to_record next_request expect_late_replies reply warnings ready"),
    // The engine is never freed.
    ("redis", "in_redis __wbg_engine_free"),
    ("pause", "pause_ms"),
];
const STORES: usize = 3;
/// What these share with an earlier part moves to the first.
const STANDALONE: [usize; 2] = [2, 5];

/// Functions with these words in their mangled names run only after a store was opened, whoever calls them.
const NEED_A_STORE: [&str; 5] = ["Supervisor", "4bare", "5limit5Limit", "8Exchange", "7Consume5start"];
/// The compiler may have merged a shorter function with an identical one of another name.
const DISTINCT_BYTES: usize = 80;

/// A function by its index, or a constant by its byte range in the file.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Item {
    Function(usize),
    Constant(Range<usize>),
}

/// Indexes into [`PARTS`].
pub struct Owners {
    /// Keyed by a function's index in the linker's output.
    pub functions: HashMap<usize, usize>,
    /// For each byte of the first segment of data, which is read-only.
    pub constants: Vec<Option<usize>>,
}

pub fn owners(bytes: &[u8], module: &Module) -> Result<Owners> {
    let file = Linked::read(bytes)?;
    let functions: Vec<_> = module.funcs.iter().collect();
    let imports = functions.len() - file.bodies.len();
    let mut pending = PARTS.map(|_| Vec::new());
    for export in module.exports.iter().filter(|export| !export.name.starts_with("__wbindgen_describe")) {
        let ExportItem::Function(id) = export.item else { continue };
        // wasm-bindgen has not yet removed the hash at the end.
        let method = export.name.rsplit_once('_').map(|(name, _)| name.trim_start_matches("engine_"));
        let part = PARTS.iter().position(|(_, methods)| methods.split(' ').any(|own| Some(own) == method));
        pending[part.unwrap_or(0)].push(Item::Function(id.index()));
    }
    if PARTS.iter().zip(&pending).skip(1).any(|((_, methods), found)| methods.split(' ').count() != found.len()) {
        return Err("PARTS names a method that the module does not have".into());
    }
    let read_only = file.segments.first().ok_or("the module has no data")?;
    let mut owners = Owners { functions: HashMap::new(), constants: vec![None; read_only.len()] };
    let (mut seen_earlier, mut seen_in_first) = (HashSet::new(), HashSet::new());
    for part in 0..PARTS.len() {
        let is_standalone = STANDALONE.contains(&part);
        let mut seen = if is_standalone { &seen_in_first } else { &seen_earlier }.clone();
        let owner = |earlier: Option<usize>| match earlier {
            Some(earlier) if is_standalone && earlier != part => 0,
            _ => earlier.unwrap_or(part),
        };
        while let Some(item) = pending[part].pop() {
            let place = match &item {
                _ if seen.contains(&item) => continue,
                Item::Function(index) if *index < imports => continue,
                Item::Function(index) => {
                    let (body, name) = (&file.bodies[index - imports], functions[*index].name.as_deref().unwrap_or(""));
                    if part < STORES
                        && body.len() > DISTINCT_BYTES
                        && NEED_A_STORE.iter().any(|word| name.contains(word))
                    {
                        pending[STORES].push(item);
                        continue;
                    }
                    owners.functions.insert(*index, owner(owners.functions.get(index).copied()));
                    body.clone()
                }
                Item::Constant(place) => {
                    for at in place.clone().filter(|at| read_only.contains(at)) {
                        let byte = &mut owners.constants[at - read_only.start];
                        *byte = Some(owner(*byte));
                    }
                    place.clone()
                }
            };
            pending[part].extend(file.references.range(place).filter_map(|(_, symbol)| file.symbols[*symbol].clone()));
            seen.insert(item);
        }
        if part == 0 {
            seen_in_first.clone_from(&seen);
        }
        seen_earlier.extend(seen);
    }
    Ok(owners)
}

/// The linker's output. All positions are file offsets.
#[derive(Default)]
struct Linked {
    bodies: Vec<Range<usize>>,
    segments: Vec<Range<usize>>,
    symbols: Vec<Option<Item>>,
    /// The symbol referenced at each offset.
    references: BTreeMap<usize, usize>,
}

impl Linked {
    fn read(bytes: &[u8]) -> Result<Linked> {
        let (mut file, mut sections) = (Linked::default(), Vec::new());
        for payload in Parser::new(0).parse_all(bytes) {
            let payload = payload?;
            sections.extend(payload.as_section().map(|(_, place)| place.start));
            match payload {
                Payload::CodeSectionEntry(body) => file.bodies.push(body.range()),
                Payload::DataSection(segments) => {
                    for segment in segments {
                        let segment = segment?;
                        file.segments.push(segment.range.end - segment.data.len()..segment.range.end);
                    }
                }
                Payload::CustomSection(section) => file.read_custom(section.as_known(), &sections)?,
                _ => {}
            }
        }
        if file.references.is_empty() { Err("link the module with --emit-relocs".into()) } else { Ok(file) }
    }

    fn read_custom(&mut self, section: KnownCustom<'_>, sections: &[usize]) -> Result<()> {
        match section {
            KnownCustom::Linking(linking) => {
                for subsection in linking {
                    let Linking::SymbolTable(symbols) = subsection? else { continue };
                    for symbol in symbols {
                        self.symbols.push(self.item(symbol?));
                    }
                }
            }
            KnownCustom::Reloc(relocations) => {
                let start = sections[relocations.section_index() as usize];
                for entry in relocations.entries() {
                    let entry = entry?;
                    if entry.ty != RelocationType::TypeIndexLeb {
                        self.references.insert(start + entry.offset as usize, entry.index as usize);
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn item(&self, symbol: SymbolInfo<'_>) -> Option<Item> {
        match symbol {
            SymbolInfo::Func { index, .. } => Some(Item::Function(index as usize)),
            SymbolInfo::Data { symbol: Some(data), .. } => {
                // Zeroed memory has no segment in the file.
                let start = self.segments.get(data.index as usize)?.start + data.offset as usize;
                Some(Item::Constant(start..start + data.size as usize))
            }
            _ => None,
        }
    }
}
