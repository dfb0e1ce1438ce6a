use super::{CertificateFiles, LastGood};
use crate::ClusterConfig;
use crate::net::test_ca::{Authority, expired, not_valid_yet, only_for_clients, only_for_servers};
use crate::net::tls::Certificates;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

/// The files of a process, and what it has read from them.
struct Files {
    directory: PathBuf,
    paths: CertificateFiles,
    last_good: LastGood,
}

impl Files {
    fn new(test: &str, first: &Certificates) -> Files {
        let directory = std::env::temp_dir().join(format!("ratelimit-{test}-{}", std::process::id()));
        fs::create_dir_all(&directory).unwrap();
        let mut files = Files { directory, paths: CertificateFiles::default(), last_good: LastGood::default() };
        files.write(first);
        let config = files.config();
        files.paths = config.certificate_files;
        files.last_good.store(Arc::new(config.certificates.unwrap()));
        files
    }

    fn config(&self) -> ClusterConfig {
        let mut config = ClusterConfig::new(["localhost:7946"]);
        for option in ["cert_file", "key_file", "ca_file"] {
            config.set(option, self.directory.join(option).to_str().unwrap().as_bytes()).unwrap();
        }
        config
    }

    fn write(&self, set: &Certificates) {
        for (option, content) in [("cert_file", &set.cert), ("key_file", &set.key), ("ca_file", &set.ca)] {
            fs::write(self.directory.join(option), content).unwrap();
        }
    }

    /// Returns whether there are new settings, and the problems.
    fn renew(&self) -> (bool, String) {
        let renewal = self.paths.renew(&self.last_good);
        (renewal.tls.is_some(), renewal.problems.join("; "))
    }

    fn is_using(&self, set: &Certificates) -> bool {
        **self.last_good.load() == *set
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.directory);
    }
}

#[test]
fn a_valid_set_is_adopted_once_even_from_a_new_ca() {
    let ca = Authority::new();
    let files = Files::new("adopted", &ca.issue_with(expired));
    for renewed in [ca.issue(), Authority::new().issue()] {
        assert_eq!(files.renew(), (false, String::new()));
        files.write(&renewed);
        assert_eq!(files.renew(), (true, String::new()));
        assert!(files.is_using(&renewed));
    }
}

#[test]
fn any_other_set_leaves_the_last_good_one_and_is_explained() {
    let ca = Authority::new();
    let (files, good) = (Files::new("rejected", &ca.issue()), ca.issue());
    files.write(&good);
    assert!(files.renew().0);
    let one_line = good.key.iter().copied().filter(|byte| *byte != b'\n').collect();
    for (set, cause) in [
        (Certificates { cert: ca.issue().cert, ..good.clone() }, "KeyMismatch"),
        (Certificates { cert: good.cert[..200].into(), ..good.clone() }, "cert cannot be used"),
        (Certificates { key: Vec::new(), ..good.clone() }, "key cannot be used"),
        (Certificates { key: one_line, ..good.clone() }, "key cannot be used: it is not in PEM format"),
        (Certificates { ca: Authority::new().issue().ca, ..good.clone() }, "cert is not signed by"),
        (ca.issue_with(expired), "cert has expired"),
        (ca.issue_with(not_valid_yet), "cert is not valid yet"),
        (ca.issue_with(only_for_servers), "both client and server use"),
        (ca.issue_with(only_for_clients), "both client and server use"),
    ] {
        files.write(&set);
        let (is_renewed, problems) = files.renew();
        assert!(!is_renewed && files.is_using(&good) && problems.contains(cause), "{cause}: {problems}");
    }
}

#[cfg(unix)]
#[test]
fn a_file_that_is_missing_or_a_pipe_keeps_its_last_value() {
    let ca = Authority::new();
    let (files, renewed) = (Files::new("pipe", &ca.issue()), ca.issue());
    files.write(&renewed);
    let path = files.directory.join("ca_file");
    fs::remove_file(&path).unwrap();
    let (is_renewed, problems) = files.renew();
    assert!(is_renewed && problems.starts_with("the CA file cannot be reread"), "{problems}");
    assert!(std::process::Command::new("mkfifo").arg(&path).status().unwrap().success());
    assert_eq!(files.renew(), (false, "the CA file cannot be reread: it is not a regular file".into()));
    assert!(files.is_using(&renewed));
}

#[cfg(unix)]
#[test]
fn only_regular_certificate_files_are_remembered_and_a_later_value_replaces_one() {
    let files = Files::new("remembered", &Authority::new().issue());
    let mut config = files.config();
    config.set("cert", b"a value").unwrap();
    config.set("key_file", b"/dev/null").unwrap();
    config.set("ca_file", b"Cargo.toml").unwrap();
    config.set("secret_file", b"Cargo.toml").unwrap();
    let ca = Some(std::env::current_dir().unwrap().join("Cargo.toml"));
    assert_eq!(config.certificate_files, CertificateFiles { cert: None, key: None, ca });
    assert_eq!(files.config().certificates("", "", "").certificate_files, CertificateFiles::default());
}
