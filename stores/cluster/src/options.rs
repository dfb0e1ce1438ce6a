//! Cluster options by name, as URLs and the bindings pass them.

use crate::config::ClusterConfig;
use crate::net::{read_value, rereadable};
use percent_encoding::percent_decode_str;
use ratelimit_core::driver::without_password;
use ratelimit_shared::OpenError;
use std::path::{Path, PathBuf};

const NAMES: &str = "listen, name, announce, secret, secret_file, cert, cert_file, key, key_file, ca, ca_file, \
                     insecure or max_identities";
const EXAMPLE: &str = "cluster://app-0:7946,app-1:7946?listen=0.0.0.0:7946&secret_file=/run/secret";

impl ClusterConfig {
    /// Parses a URL such as `cluster://app-0:7946,app-1:7946?listen=0.0.0.0:7946&secret_file=/run/secret`. The options
    /// are those of [`set`](ClusterConfig::set). In a value, write `%26` for `&` and `%25` for `%`.
    ///
    /// # Errors
    /// If the URL is malformed, or an option is invalid. The message never includes a secret.
    pub fn from_address(address: &str) -> Result<ClusterConfig, OpenError> {
        OpenError::check_url_length(address)?;
        let invalid = |what: &str| OpenError::Address(format!("the address of the cluster {what}; write {EXAMPLE:?}"));
        let parts = address.split_once("://").filter(|(scheme, _)| scheme.eq_ignore_ascii_case("cluster"));
        let (_, rest) = parts.ok_or_else(|| invalid("does not start with cluster://"))?;
        let (hosts, options) = rest.split_once('?').unwrap_or((rest, ""));
        let hosts = percent_decode_str(hosts.trim_end_matches('/')).decode_utf8_lossy();
        if hosts.contains(['@', '=', '&', '/', '#']) {
            return Err(invalid("has more than names and ports before the ?"));
        }
        let mut config = ClusterConfig::new(hosts.split(',').map(str::trim).filter(|host| !host.is_empty()));
        let mut follows_secret = false;
        for option in options.split('&').filter(|option| !option.is_empty()) {
            let (name, value) = option.split_once('=').ok_or_else(|| invalid("has an option without = and a value"))?;
            // This could be the rest of a secret that contains an &, so the error does not show it.
            let is_known = NAMES.split([',', ' ']).any(|known| known == name);
            if follows_secret && !is_known {
                return Err(unknown("an option after the secret"));
            }
            // So could this, in `user:password@host` or `secret:value`.
            if !is_known && (options.contains('@') || name.contains([':', '%', ' '])) {
                return Err(unknown("an option"));
            }
            if ["secret=", "key="].iter().any(|secret| value.contains(secret)) {
                return Err(invalid("has options without an & between them"));
            }
            config.set(name, &percent_decode_str(value).collect::<Vec<_>>())?;
            follows_secret = matches!(name, "secret" | "key");
        }
        Ok(config)
    }

    /// Sets an option by name: `listen`, `name`, `announce`, `secret`, `cert`, `key`, `ca`, `insecure` (`true` or
    /// `false`) or `max_identities`.
    ///
    /// `secret_file`, `cert_file`, `key_file` and `ca_file` read the value from a file immediately, and ignore trailing
    /// line breaks. The last three are reread for each new connection if they are regular files. A renewed certificate
    /// is used once it matches the key and is valid under the CA; until then the last good set stays in use.
    ///
    /// # Errors
    /// If the name is unknown, the value is malformed or a file cannot be read. `join` validates the rest.
    pub fn set(&mut self, name: &str, value: &[u8]) -> Result<(), OpenError> {
        let shown = without_password(&String::from_utf8_lossy(value));
        let invalid = |right: &str| OpenError::Address(format!("{name} is {shown:?}; write {right}"));
        let text = || std::str::from_utf8(value).map_err(|_| invalid("text in UTF-8"));
        match name {
            "listen" => self.listen = Some(text()?.into()),
            "name" => self.name = text()?.into(),
            "announce" => self.announce = Some(text()?.into()),
            "secret" => self.secret = Some(value.into()),
            "cert" | "key" | "ca" => self.set_certificate(name, value.into(), None),
            "secret_file" | "cert_file" | "key_file" | "ca_file" => {
                let path = Path::new(text()?);
                let content = read_value(path)
                    .map_err(|error| invalid(&format!("the path of a file that this process can read: {error}")))?;
                match name.trim_end_matches("_file") {
                    // Members cannot change the secret one by one, so a new one would cut this process off.
                    "secret" => self.secret = Some(content),
                    part => self.set_certificate(part, content, rereadable(path)),
                }
            }
            "insecure" => {
                self.insecure = match &value.to_ascii_lowercase()[..] {
                    b"true" | b"1" => true,
                    b"false" | b"0" => false,
                    _ => return Err(invalid("true or false")),
                };
            }
            "max_identities" => {
                self.max_identities = text()?.parse().map_err(|_| invalid("a whole number, such as 100000"))?;
            }
            _ => return Err(unknown(&format!("the option {name:?}"))),
        }
        Ok(())
    }

    /// Sets `cert`, `key` or `ca`, and the file from which it is reread.
    fn set_certificate(&mut self, part: &str, pem: Vec<u8>, path: Option<PathBuf>) {
        let (values, files) = (self.certificates.get_or_insert_default(), &mut self.certificate_files);
        let (value, file) = match part {
            "cert" => (&mut values.cert, &mut files.cert),
            "key" => (&mut values.key, &mut files.key),
            _ => (&mut values.ca, &mut files.ca),
        };
        *value = pem;
        *file = path;
    }
}

fn unknown(option: &str) -> OpenError {
    OpenError::Address(format!("{option} is unknown; for a cluster write {NAMES}"))
}

#[cfg(test)]
mod tests {
    use super::ClusterConfig;

    #[test]
    fn an_address_sets_every_option() {
        let address = "cluster://a:1,[::1]:2/?listen=0.0.0.0:3&name=my%20shop&announce=192.0.2.1:4&secret=a+%26%ff==\
                       &insecure=true&max_identities=5&cert=c&key=k&ca=a";
        let config = ClusterConfig::from_address(address).unwrap();
        assert_eq!(config.addresses, ["a:1", "[::1]:2"]);
        assert_eq!(
            [config.listen.unwrap(), config.name, config.announce.unwrap()],
            ["0.0.0.0:3", "my shop", "192.0.2.1:4"]
        );
        assert_eq!(config.secret.unwrap(), b"a+&\xff==");
        assert_eq!((config.insecure, config.max_identities), (true, 5));
        let files = config.certificates.unwrap();
        assert_eq!([files.cert, files.key, files.ca], [b"c", b"k", b"a"]);
        assert!(ClusterConfig::from_address("cluster://").unwrap().addresses.is_empty());
    }

    #[test]
    fn a_secret_in_a_file_is_the_same_without_its_line_break() {
        let path = std::env::temp_dir().join(format!("ratelimit-secret-{}", std::process::id()));
        std::fs::write(&path, "hidden \r\n").unwrap();
        let config = ClusterConfig::from_address(&format!("cluster://?secret_file={}", path.display()));
        std::fs::remove_file(path).unwrap();
        assert_eq!(config.unwrap().secret.unwrap(), b"hidden ");
    }

    #[test]
    fn an_error_says_what_to_write_and_shows_no_secret() {
        for (address, part) in [
            ("clutser://a:1?secret=hidden", "does not start with cluster://"),
            ("cluster://:hidden@a:1", "more than names and ports"),
            ("cluster://a:1&secret=hidden", "more than names and ports"),
            ("cluster://?secert=hidden", "the option \"secert\" is unknown; for a cluster write listen, name"),
            ("cluster://?secret=a&hidden", "without = and a value"),
            ("cluster://?secret=a&hidden=", "an option after the secret is unknown"),
            ("cluster://?listen=a:1?secret=hidden", "without an & between them"),
            ("cluster://?secret=hidden&insecure=maybe", "insecure is \"maybe\"; write true or false"),
            ("cluster://?max_identities=-1", "max_identities is \"-1\"; write a whole number"),
            ("cluster://?name=%ff", "write text in UTF-8"),
            ("cluster://?ca_file=missing.pem", "ca_file is \"missing.pem\"; write the path of a file"),
        ] {
            let error = ClusterConfig::from_address(address).unwrap_err().to_string();
            assert!(error.contains(part) && !error.contains("hidden"), "{error}");
        }
    }
}
