//! Reads the source and names every place that breaks a rule of the project.

use crate::finding::Finding;
use crate::rule;
use crate::tree::Tree;

type Rule = fn(&Tree) -> Vec<Finding>;

const RULES: [Rule; 6] = [
    rule::arrows::check,
    rule::links::check,
    rule::methods::check,
    rule::signals::check,
    rule::targets::check,
    rule::version::check,
];

/// Applies all rules to all files.
pub(crate) fn check(tree: &Tree) -> Vec<Finding> {
    RULES.iter().flat_map(|rule| rule(tree)).collect()
}
