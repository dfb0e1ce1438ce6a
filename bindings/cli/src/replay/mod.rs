//! `ratelimit replay`: tests limits on access logs.
//!
//! A request passes through `input`, `log`, `reading` and `deciding`, which `run` drives. `report` and `plot` show the result.

mod address;
mod args;
mod deciding;
mod input;
mod key;
mod log;
mod outputs;
mod plot;
mod reading;
mod report;
mod run;

pub(crate) use args::ReplayArgs;

use crate::failure::Failure;
use report::Report;

/// Replays logs, draws the plot if there is one, and returns the report.
pub(crate) fn report(args: &ReplayArgs) -> Result<String, Failure> {
    outputs::check(args)?;
    let replayed = run::replay(args)?;
    if let Some(path) = &args.plot {
        plot::draw(path, args.key.text(), &replayed)?;
    }
    let report = Report::new(args, &replayed);
    if args.json { report.json().map_err(|error| Failure::output(error.into())) } else { Ok(report.to_string()) }
}
