//! The results of the checks, as text and as JSON.

use crate::failure::Failure;
use crate::text::{counted, printable};
use serde::Serialize;
use std::fmt::{self, Display};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Ok,
    /// The store works, but something deserves a decision.
    Warning,
    /// The store does not enforce limits reliably.
    Failed,
    /// The check could not be run.
    Unknown,
}

impl Status {
    fn as_str(self) -> &'static str {
        match self {
            Status::Ok => "ok",
            Status::Warning => "warning",
            Status::Failed => "failed",
            Status::Unknown => "unknown",
        }
    }
}

/// The result of one check.
#[derive(Debug)]
pub(super) struct Finding {
    pub(super) status: Status,
    detail: String,
    pub(super) remedy: Option<String>,
}

impl Finding {
    pub(super) fn ok(detail: impl Display) -> Finding {
        Finding { status: Status::Ok, detail: detail.to_string(), remedy: None }
    }

    pub(super) fn warning(detail: impl Display, remedy: impl Display) -> Finding {
        Finding { status: Status::Warning, detail: detail.to_string(), remedy: Some(remedy.to_string()) }
    }

    pub(super) fn failed(detail: impl Display, remedy: impl Display) -> Finding {
        Finding { status: Status::Failed, ..Finding::warning(detail, remedy) }
    }

    pub(super) fn unknown(detail: impl Display, remedy: impl Display) -> Finding {
        Finding { status: Status::Unknown, ..Finding::warning(detail, remedy) }
    }

    /// Returns the result of a check that depends on one that has failed.
    pub(super) fn not_run() -> Finding {
        Finding { status: Status::Unknown, ..Finding::ok("not run") }
    }
}

/// The findings for one server or directory, by the name of their check.
pub(super) struct Section {
    pub(super) target: String,
    pub(super) findings: Vec<(&'static str, Finding)>,
}

pub(crate) struct Report {
    /// The URL without credentials and options.
    pub(super) store: String,
    pub(super) sections: Vec<Section>,
}

impl Report {
    /// Returns an error if a check has failed.
    pub(crate) fn verdict(&self) -> Result<(), Failure> {
        let findings = self.sections.iter().flat_map(|section| &section.findings);
        match findings.filter(|(_, finding)| finding.status == Status::Failed).count() as u64 {
            0 => Ok(()),
            failed => Err(Failure::Store(format!("{} failed", counted(failed, "check")))),
        }
    }

    pub(crate) fn json(&self) -> serde_json::Result<String> {
        #[derive(Serialize)]
        struct Check<'a> {
            target: &'a str,
            check: &'a str,
            status: &'a str,
            detail: &'a str,
            remedy: Option<&'a str>,
        }
        #[derive(Serialize)]
        struct Json<'a> {
            store: &'a str,
            ok: bool,
            checks: Vec<Check<'a>>,
        }
        let checks = self.sections.iter().flat_map(|Section { target, findings }| {
            findings.iter().map(move |(check, Finding { status, detail, remedy })| Check {
                target,
                check,
                status: status.as_str(),
                detail,
                remedy: remedy.as_deref(),
            })
        });
        let json = Json { store: &self.store, ok: self.verdict().is_ok(), checks: checks.collect() };
        serde_json::to_string_pretty(&json).map(|text| text + "\n")
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", printable(self.store.as_bytes()))?;
        for Section { target, findings } in &self.sections {
            if *target != self.store {
                writeln!(f, "primary {}", printable(target.as_bytes()))?;
            }
            for (check, Finding { status, detail, remedy }) in findings {
                // A server's error can contain anything.
                let text = match remedy {
                    Some(remedy) => format!("{}; {remedy}", detail.trim_end_matches(['.', ' '])),
                    None => detail.clone(),
                };
                writeln!(f, "  {:<8} {:<12} {}", status.as_str(), check.replace('_', " "), printable(text.as_bytes()))?;
            }
        }
        Ok(())
    }
}
