//! Keeps the option tables in `docs/reference/cli.md` in sync with the short help of each flag.

use crate::args::Cli;
use clap::{Arg, Command, CommandFactory};
use std::{env, fs};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/cli.md");
const END: &str = "<!-- end -->";

#[test]
fn the_manual_has_the_options_of_the_parser() {
    let mut page = fs::read_to_string(PAGE).unwrap();
    let mut expected = page.clone();
    for command in Cli::command().get_subcommands() {
        let rows = rows(command);
        if rows.is_empty() {
            continue;
        }
        let start = format!("<!-- make fix: {} -->", command.get_name());
        let (before, rest) = expected.split_once(&start).unwrap_or_else(|| panic!("{PAGE} lacks {start}"));
        let (_, after) = rest.split_once(END).unwrap();
        expected = format!("{before}{start}\n\n| option | effect |\n|---|---|\n{}\n{END}{after}", rows.concat());
    }
    if env::var_os("RATELIMIT_WRITE").is_some() {
        fs::write(PAGE, &expected).unwrap();
        page.clone_from(&expected);
    }
    assert!(page == expected, "docs/reference/cli.md is not current: run `make fix`");
}

/// Returns a row for each option of a command and of its subcommands, without repeats.
fn rows(command: &Command) -> Vec<String> {
    let mut rows = Vec::new();
    for row in command.get_arguments().filter_map(row).chain(command.get_subcommands().flat_map(self::rows)) {
        if !rows.contains(&row) {
            rows.push(row);
        }
    }
    rows
}

/// Returns `None` for a positional argument.
fn row(arg: &Arg) -> Option<String> {
    let short = arg.get_short().map(|short| format!("`-{short}`, ")).unwrap_or_default();
    let (mut long, mut help) = (arg.get_long()?.to_owned(), arg.get_help().unwrap().to_string());
    if arg.get_action().takes_values() {
        long += &format!(" {}", arg.get_value_names().unwrap()[0]);
        let values: Vec<_> = arg.get_possible_values().iter().map(|value| format!("`{}`", value.get_name())).collect();
        if !values.is_empty() {
            help += &format!(". Values: {}", values.join(", "));
        }
        if let [default] = arg.get_default_values() {
            help += &format!(". Default: `{}`", default.to_string_lossy());
        }
    }
    Some(format!("| {short}`--{long}` | {help}. |\n"))
}
