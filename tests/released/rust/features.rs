//! Cargo features. A manifest that names a missing one does not build.

#[test]
fn features_keep_their_names() {
    for (directory, names) in [
        ("core", "serde std tokio"),
        ("bindings/cli", "stores"),
        ("bindings/tower", "axum cluster postgres redis shared tonic"),
        ("stores/any", "cluster folder postgres redis serde tokio"),
    ] {
        let path = format!("{}/../../{directory}/Cargo.toml", env!("CARGO_MANIFEST_DIR"));
        let manifest = std::fs::read_to_string(path).unwrap();
        let features = manifest.split("\n[").find(|table| table.starts_with("features]")).unwrap();
        for name in names.split(' ') {
            assert!(features.contains(&format!("\n{name} = ")), "{directory} has no feature {name}");
        }
    }
}
