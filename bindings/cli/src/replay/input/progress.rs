//! The progress bar for long logs.

use crate::replay::input::source::Source;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

/// Smaller logs need no bar, because the replay is too short.
const MIN_BYTES_FOR_BAR: u64 = 16 << 20;

/// Creates a bar for the bytes of all logs. It is hidden if the logs are small or standard error is not a terminal.
pub(crate) fn bar(sources: &[Source]) -> ProgressBar {
    let size: Option<u64> = sources.iter().map(Source::size).sum();
    if size.is_some_and(|size| size < MIN_BYTES_FOR_BAR) {
        return ProgressBar::hidden();
    }
    let bar = ProgressBar::with_draw_target(size, ProgressDrawTarget::stderr_with_hz(10));
    let template = match size {
        Some(_) => "replaying [{bar:32}] {bytes} of {total_bytes}, {eta} to go",
        None => "replaying {spinner} {bytes}, {bytes_per_sec}",
    };
    bar.with_style(ProgressStyle::with_template(template).expect("the template is valid").progress_chars("=> "))
}
