//! Method calls point down in the driver. Several layers add methods to `Supervisor`, and calling one needs no import.

use std::collections::BTreeMap;

use proc_macro2::{Delimiter, Ident, TokenStream, TokenTree};

use super::arrows::{driver_layer, module_of};
use crate::finding::Finding;
use crate::rust;
use crate::tree::{SourceFile, Tree};

/// A file of the driver.
struct Source<'a> {
    file: &'a SourceFile,
    module: String,
    layer: usize,
    tokens: TokenStream,
}

/// Calls are matched by name, so a name is left out if a function in the caller's layer or below has it too.
pub(crate) fn check(tree: &Tree) -> Vec<Finding> {
    let sources: Vec<Source<'_>> = tree.under("core/src/driver").filter_map(source_of).collect();
    let mut lowest_layers = BTreeMap::new();
    let mut owners = BTreeMap::new();
    for source in &sources {
        for name in names(source.tokens.clone(), is_definition) {
            let lowest = lowest_layers.entry(name.to_string()).or_insert(source.layer);
            *lowest = source.layer.min(*lowest);
        }
        for name in supervisor_methods(source.tokens.clone()) {
            owners.insert(name.to_string(), &source.module);
        }
    }
    let mut found = Vec::new();
    // A lower layer cannot import the type.
    for source in sources.iter().filter(|source| Some(source.layer) >= driver_layer("supervisor")) {
        for call in names(source.tokens.clone(), is_method_call) {
            let name = call.to_string();
            if let Some(owner) = owners.get(&name)
                && lowest_layers[&name] > source.layer
            {
                let says = format!("the driver's {} calls Supervisor::{name} of {owner} above it", source.module);
                found.push(Finding::new(&source.file.path, call.span().start().line, says));
            }
        }
    }
    found
}

/// `arrows` reports a file that has no layer, or is not Rust.
fn source_of(file: &SourceFile) -> Option<Source<'_>> {
    let module = module_of(&file.path).get(1)?.clone();
    Some(Source { file, layer: driver_layer(&module)?, module, tokens: rust::tokens(&file.text).ok()? })
}

fn is_definition(before: &TokenTree, _: &TokenTree) -> bool {
    matches!(before, TokenTree::Ident(word) if word == "fn")
}

fn is_method_call(before: &TokenTree, after: &TokenTree) -> bool {
    matches!(before, TokenTree::Punct(punct) if punct.as_char() == '.')
        && matches!(after, TokenTree::Group(group) if group.delimiter() == Delimiter::Parenthesis)
}

/// Returns the names, at any depth, whose neighboring tokens satisfy `is_wanted`.
fn names(tokens: TokenStream, is_wanted: fn(&TokenTree, &TokenTree) -> bool) -> Vec<Ident> {
    let trees: Vec<TokenTree> = tokens.into_iter().collect();
    let mut found = Vec::new();
    for window in trees.windows(3) {
        if let [before, TokenTree::Ident(name), after] = window
            && is_wanted(before, after)
        {
            found.push(name.clone());
        }
    }
    for tree in trees {
        if let TokenTree::Group(group) = tree {
            found.extend(names(group.stream(), is_wanted));
        }
    }
    found
}

fn supervisor_methods(tokens: TokenStream) -> Vec<Ident> {
    let trees: Vec<TokenTree> = tokens.into_iter().collect();
    let mut found = Vec::new();
    for window in trees.windows(3) {
        if let [TokenTree::Ident(word), TokenTree::Ident(name), TokenTree::Group(body)] = window
            && word == "impl"
            && name == "Supervisor"
        {
            found.extend(names(body.stream(), is_definition));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUEST: (&str, &str) = ("core/src/driver/request/mod.rs", "impl Supervisor { fn resend(&self) {} }");

    fn says(path: &str, source: &str) -> Vec<String> {
        check(&Tree::of(&[REQUEST, (path, source)])).into_iter().map(|finding| finding.says).collect()
    }

    #[test]
    fn a_call_of_a_higher_layers_method_is_found() {
        let found = says("core/src/driver/supervisor/mod.rs", "impl Supervisor { fn close(&self) { self.resend() } }");
        assert_eq!(found, ["the driver's supervisor calls Supervisor::resend of request above it"]);
    }

    #[test]
    fn a_call_from_above_and_another_method_of_that_name_pass() {
        assert!(says("core/src/driver/calls/ready.rs", "fn f(it: &Supervisor) { it.resend() }").is_empty());
        assert!(says("core/src/driver/supervisor/a.rs", "impl A { fn resend(&self) { self.resend() } }").is_empty());
        assert!(says("core/src/driver/limit/mod.rs", "fn f(it: &Queue) { it.resend() }").is_empty());
    }
}
