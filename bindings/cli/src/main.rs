//! The `ratelimit` CLI.

use std::process::ExitCode;

fn main() -> ExitCode {
    // WASI starts every program in the root directory, but relative paths should resolve against the caller's.
    #[cfg(target_os = "wasi")]
    if let Some(directory) = std::env::var_os("PWD")
        && let Err(error) = std::env::set_current_dir(&directory)
    {
        use std::io::Write;
        let _ = writeln!(std::io::stderr(), "error: {}: {error}", directory.display());
        return ExitCode::FAILURE;
    }
    ratelimit_cli::run(std::env::args_os()).into()
}
