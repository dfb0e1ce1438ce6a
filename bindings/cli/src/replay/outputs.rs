//! Checks the files of `--decisions` and `--plot` before a replay writes anything.

use crate::failure::Failure;
use crate::replay::args::ReplayArgs;
use crate::replay::deciding::decisions;
use crate::replay::input::lines::Line;
use crate::replay::input::source::Source;
use crate::replay::input::unpack;
use crate::replay::plot;
use crate::replay::reading::query::Query;
use crate::replay::reading::requests::Requests;
use indicatif::ProgressBar;
use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

/// A file that the replay will write.
struct Output<'a> {
    option: &'static str,
    path: &'a Path,
    /// Returns whether a file's first line is one that this option writes.
    is_own_line: fn(&[u8]) -> bool,
}

/// Fails if an output has no directory, or would overwrite a log or the other output.
pub(crate) fn check(args: &ReplayArgs) -> Result<(), Failure> {
    let sources = &Vec::from_iter(args.logs.iter().map(|path| Source::new(path)));
    if let Some(path) = &args.decisions {
        if args.limits.len() > 1 {
            return Err(Failure::Usage(format!("--decisions takes one --limit, there are {}", args.limits.len())));
        }
        Output { option: "--decisions", path, is_own_line: decisions::is_line }.check(args, sources)?;
    }
    if let Some(path) = &args.plot {
        Output { option: "--plot", path, is_own_line: plot::is_first_line }.check(args, sources)?;
        if args.decisions.as_ref().is_some_and(|other| other == path || Source::File(other.clone()).is_at(path)) {
            return Err(Failure::Usage(format!("--plot would write over --decisions: {}", path.display())));
        }
    }
    Ok(())
}

impl Output<'_> {
    fn check(&self, args: &ReplayArgs, sources: &[Source]) -> Result<(), Failure> {
        let Output { option, path, .. } = *self;
        // Reading a pipe or a device would block, or take its data.
        if !path.is_file() {
            return check_directory(path);
        }
        if let Some(source) = sources.iter().find(|source| source.is_at(path)) {
            return Err(Failure::Usage(format!("{option} would write over a log: {source}")));
        }
        // A shell expands `--plot access.log*` so that the first log is the output, and not among the sources.
        let file = Source::File(path.to_owned());
        let head = File::open(path).and_then(unpack::head).unwrap_or_default();
        let what = if unpack::is_packed(&head) {
            "a compressed file"
        } else if !self.is_own(&file) && is_log(&file, args) {
            "a log"
        } else if head.contains(&0) || str::from_utf8(&head).is_err_and(|error| error.error_len().is_some()) {
            // Both outputs are UTF-8. This may be a log in a format that is not read.
            "a binary file"
        } else {
            return Ok(());
        };
        Err(Failure::Usage(format!("{option} would write over {what}: {file}. Name another file right after {option}")))
    }

    /// Returns whether this option wrote the file. Some values of `--format` and `--time-field` can read it as a log.
    fn is_own(&self, file: &Source) -> bool {
        let Ok(mut lines) = file.open(&ProgressBar::hidden(), true) else { return false };
        matches!(lines.next(), Ok(Some((_, Line::Bytes(line)))) if (self.is_own_line)(line))
    }
}

/// Returns whether a file reads as an access log, in a detected format or in that of the command line.
fn is_log(file: &Source, args: &ReplayArgs) -> bool {
    let detected = Query::with(args, None, None, None);
    let described = Query::with(args, args.format.as_ref(), args.time_field.as_deref(), None);
    [detected, described].iter().any(|query| {
        Requests::open(file.clone(), query, &ProgressBar::hidden(), true).is_ok_and(|mut requests| requests.is_log())
    })
}

/// Fails if the path is a directory, or is in one that does not exist.
fn check_directory(path: &Path) -> Result<(), Failure> {
    let error = match path.metadata() {
        Ok(found) if found.is_dir() => Some(ErrorKind::IsADirectory.into()),
        Err(error) if error.kind() == ErrorKind::NotADirectory => Some(error),
        Err(error) if error.kind() == ErrorKind::NotFound => match path.parent() {
            Some(directory) if directory != Path::new("") && !directory.is_dir() => Some(error),
            _ => None,
        },
        // Devices on Windows and under WASI can be writable without having metadata.
        _ => None,
    };
    error.map_or(Ok(()), |error| Err(Failure::at(path)(error)))
}
