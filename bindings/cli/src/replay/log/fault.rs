//! Why a line is not read as a request.

use std::fmt;

/// Why a line could not be parsed. Most variants are cheap, because messages are formatted only for lines that are
/// shown.
#[derive(Debug)]
pub(crate) enum Fault {
    /// The line breaks a rule of its format.
    Rule(&'static str),
    /// The line breaks a rule of its format, and the message names the position or the value.
    Message(String),
    /// Continuing would give wrong results, so the replay stops.
    Fatal(String),
    /// The line begins like JSON but is not JSON.
    Json(serde_json::Error),
    /// A line of a common or combined log begins with its time.
    NoClient,
    /// A JSON object has no field that holds the time.
    NoTime,
    /// The line is longer than this many bytes.
    TooLong(usize),
    /// The cost is not a number of permits. Holds its text.
    Cost(String),
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Rule(rule) => f.write_str(rule),
            Fault::Message(text) | Fault::Fatal(text) => f.write_str(text),
            Fault::Json(error) if error.is_eof() => f.write_str(
                "the JSON object does not end on this line. Write each on its own line with jq: see \"Logs of platforms \
                 and application servers\" in the manual",
            ),
            Fault::Json(error) => {
                // The parser reads one line at a time, so the line number in its text is always 1.
                let text = error.to_string();
                let what = text.split(" at line ").next().unwrap_or(&text);
                write!(f, "not JSON: {what} at byte {}", error.column())
            }
            Fault::NoClient => f.write_str("no client before the [time]"),
            Fault::NoTime => f.write_str("no known time field"),
            Fault::TooLong(most) => write!(f, "longer than {most} bytes"),
            Fault::Cost(text) => write!(f, "cost is {text}, must be a whole number, at most {}", u32::MAX),
        }
    }
}
