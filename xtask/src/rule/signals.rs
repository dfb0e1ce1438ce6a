//! No shipped binary has tokio's signal driver. Each new runtime duplicates that driver's process-wide socket by its
//! number, which in the child of a fork may be the program's own socket.

use std::process::Command;

use crate::finding::Finding;
use crate::tree::Tree;

const SHIPPED: [&str; 4] = ["ratelimit-c", "ratelimit-cli", "ratelimit-node", "ratelimit-python"];
/// The features of tokio that include the driver.
const FORBIDDEN: [&str; 2] = ["process", "signal"];

/// Asks cargo, because any dependency can enable a feature.
pub(crate) fn check(_: &Tree) -> Vec<Finding> {
    let listed = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--all-features", "--edges=normal", "--invert=tokio", "--depth=0", "--format={f}"])
        .args(SHIPPED.map(|package| format!("--package={package}")))
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output();
    let problems = match listed {
        Ok(listed) if listed.status.success() => problems(&String::from_utf8_lossy(&listed.stdout)),
        Ok(listed) => vec![format!("cargo tree failed: {}", String::from_utf8_lossy(&listed.stderr))],
        Err(error) => vec![format!("cargo tree failed: {error}")],
    };
    problems.into_iter().map(|says| Finding::new("Cargo.toml", 0, says)).collect()
}

fn problems(features: &str) -> Vec<String> {
    let found = features.split([',', '\n']).filter(|feature| FORBIDDEN.contains(&feature.trim()));
    found.map(|feature| format!("a shipped binary has tokio's feature `{feature}`, which breaks daemons")).collect()
}

#[cfg(test)]
mod tests {
    use super::problems;

    #[test]
    fn only_the_features_with_the_signal_driver_are_found() {
        assert_eq!(problems("net,rt,signal-hook-registry\n").len(), 0);
        assert_eq!(problems("net,process,rt,signal\n").len(), 2);
    }
}
