//! Rewrites the parser's error about a value of the wrong form, so that it shows the right one. It tries other
//! spellings of the value, and shows the first that the parser accepts. Otherwise it shows an example.

use std::net::{IpAddr, SocketAddr};

use toml::de::DeTable;

use super::catalogue::{self, names_secret, section_of};
use super::error::ConfigError;
use super::settings::Config;
use super::toml_text;

/// The usual value of each setting that takes an address with a port.
const USUAL_ADDRESSES: [(&str, &str); 19] = [
    ("smtp.mx", "[::]:25"),
    ("smtp.submission", "[::]:587"),
    ("smtp.submissions", "[::]:465"),
    ("smtp.lmtp", "127.0.0.1:24"),
    ("imap.imap", "[::]:143"),
    ("imap.imaps", "[::]:993"),
    ("pop3.pop3", "[::]:110"),
    ("pop3.pop3s", "[::]:995"),
    ("managesieve.listen", "[::]:4190"),
    ("public.https", "[::]:443"),
    ("public.http", "[::]:80"),
    ("http.listen", "127.0.0.1:8425"),
    ("http.tls_listen", "[::]:8429"),
    ("monitoring.listen", "[::]:8427"),
    ("cluster.listen", "[::]:8426"),
    ("dns.servers", "192.0.2.53:53"),
    ("dns.zone.server", "192.0.2.53:53"),
    ("acme.dns.server", "192.0.2.53:53"),
    ("doctor.time_server", "192.0.2.123:123"),
];

const A_TABLE: &str = "a table";

/// Writes one word of a setting's value in TOML. Takes the setting's path, and the word.
type Spelling = fn(&str, &str) -> Option<String>;

/// Adds the right form to an error that the parser has found in `text`.
pub(super) fn add_to(error: &mut ConfigError, text: &str) {
    let number = error.line.unwrap_or(0);
    let lines: Vec<&str> = text.lines().take(number).map(without_comment).collect();
    let Some((&line, before)) = lines.split_last().filter(|_| lines.len() == number) else { return };
    if error.message.starts_with("unknown field") {
        return add_section(error);
    }
    let expected = expectation(&error.message).map(str::to_owned);
    if let Some(expected) = &expected {
        error.message = format!("expected {expected}");
        if let Some(other) = other_header(line) {
            error.message = format!("write {other}");
            return;
        }
    }
    let header = before.iter().copied().rfind(|line| section_of(line).is_some()).unwrap_or_default();
    let setting = line.split_once('=').map(|(name, value)| (name.trim(), value.trim()));
    if expected.is_none() {
        // Of the other errors, only that about the syntax of a line has a remedy here.
        let is_syntax = error.key.is_empty() && DeTable::parse(text).is_err() && !is_accepted(header, line);
        let Some((name, _)) = setting.filter(|_| is_syntax) else { return };
        error.key = section_of(header).map_or_else(|| name.to_owned(), |section| format!("{section}.{name}"));
    }
    // The parser also accepts a list for a table, which no user means.
    let setting = setting.filter(|(name, _)| expected.as_deref() != Some(A_TABLE) && !names_secret(name));
    let repaired = setting.and_then(|(name, value)| {
        let mut lines = spellings(&error.key, value).into_iter().map(|value| format!("{name} = {value}"));
        lines.find(|line| is_accepted(header, line))
    });
    match (repaired, example(&error.key)) {
        (Some(line), _) => error.message += &format!(": write {line}"),
        (None, Some(line)) => error.message += &format!(", for example: {line}"),
        (None, None) => {}
    }
}

/// Returns what a person means by `text` as the value of a setting: TOML, or a form such as `50MB`, `yes` or bare words.
pub fn typed_value(key: &str, text: &str) -> toml::Value {
    let (section, name) = key.rsplit_once('.').unwrap_or_default();
    let is_right = |value: &String| is_accepted(&format!("[{section}]"), &format!("{name} = {value}"));
    let value = [text.to_owned()].into_iter().chain(spellings(key, text)).find(is_right);
    value.as_deref().unwrap_or(text).parse().unwrap_or_else(|_| text.into())
}

/// Says in plain words what the parser has expected, if its message is about the form of a value.
fn expectation(message: &str) -> Option<&str> {
    let wanted = match message {
        "invalid socket address syntax" => "socket address",
        "wanted string or table" => "a string",
        _ if message.starts_with("invalid type") || message.starts_with("invalid value") => {
            message.rsplit_once(", expected ")?.1
        }
        _ => return None,
    };
    Some(match wanted {
        "a sequence" => "a list",
        "socket address" => "an address and a port",
        "a string" | "path string" => "a string in quotes",
        "u8" => "a whole number from 0 to 255",
        "u16" => "a whole number from 0 to 65535",
        "u32" => "a whole number from 0 to 4294967295",
        "u64" | "usize" => "a whole number from 0",
        "f32" | "f64" => "a number",
        _ if wanted.starts_with("struct ") => A_TABLE,
        _ => wanted,
    })
}

fn without_comment(line: &str) -> &str {
    let is_outside_quotes = |at: &usize| line[..*at].matches('"').count().is_multiple_of(2);
    let end = line.match_indices('#').map(|(at, _)| at).take(16).find(is_outside_quotes);
    line[..end.unwrap_or(line.len())].trim().trim_start_matches('\u{feff}')
}

/// Returns the header with the other number of brackets, if that is the right one.
fn other_header(line: &str) -> Option<String> {
    let name = section_of(line)?;
    let other = if line.starts_with("[[") { format!("[{name}]") } else { format!("[[{name}]]") };
    is_accepted(&other, "").then_some(other)
}

/// Returns whether the parser accepts `line` below `header`. Other settings of the section may be missing.
fn is_accepted(header: &str, line: &str) -> bool {
    let Err(error) = toml_text::parse::<Config>(&format!("{header}\n{line}\n")) else { return true };
    let is_about_section = error.span().is_some_and(|span| span.start < header.len());
    is_about_section
        && !error.message().starts_with("unknown field")
        && expectation(error.message()).is_none()
}

/// Returns what the user may have meant by `value`: as one value, or as a list of its words.
fn spellings(key: &str, value: &str) -> Vec<String> {
    let inner = value.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(value);
    let whole = inner.trim_matches(['"', '\'', ' ']);
    let words: Vec<&str> = whole.split([',', ' ', '"', '\'']).filter(|word| !word.is_empty()).collect();
    let mut found = Vec::new();
    if words.is_empty() || value.starts_with('{') {
        return found;
    }
    let all: [Spelling; 5] = [as_number, as_boolean, as_quantity, as_address, as_string];
    for spelling in all {
        found.extend(spelling(key, whole));
        let items: Option<Vec<String>> = words.iter().map(|word| spelling(key, word)).collect();
        found.extend(items.map(|items| format!("[{}]", items.join(", "))));
        if spelling(key, whole).as_deref() == Some("false") {
            found.push("[]".into());
        }
    }
    found
}

fn as_number(_: &str, word: &str) -> Option<String> {
    word.parse::<f64>().is_ok_and(f64::is_finite).then(|| word.to_owned())
}

fn as_boolean(_: &str, word: &str) -> Option<String> {
    match word.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "1" => Some("true".into()),
        "false" | "no" | "off" | "0" => Some("false".into()),
        _ => None,
    }
}

/// Converts a number with a unit, such as `50MB` or `2h`, to the unit in the setting's name.
fn as_quantity(key: &str, word: &str) -> Option<String> {
    let (number, unit) = word.split_at(word.find(|one: char| !one.is_ascii_digit())?);
    let unit = unit.trim().to_ascii_lowercase();
    let factor: u64 = match unit.as_str() {
        "k" | "kb" if key.contains("octets") => 1_000,
        "m" | "mb" if key.contains("octets") => 1_000_000,
        "g" | "gb" if key.contains("octets") => 1_000_000_000,
        "kib" if key.contains("octets") => 1 << 10,
        "mib" if key.contains("octets") => 1 << 20,
        "gib" if key.contains("octets") => 1 << 30,
        "s" | "seconds" if key.ends_with("_seconds") => 1,
        "m" | "min" | "minutes" if key.ends_with("_seconds") => 60,
        "h" | "hour" | "hours" if key.ends_with("_seconds") => 60 * 60,
        "d" | "day" | "days" if key.ends_with("_seconds") => 24 * 60 * 60,
        "d" | "day" | "days" if key.ends_with("days") => 1,
        "%" if key.ends_with("_percent") => 1,
        _ => return None,
    };
    Some(number.parse::<u64>().ok()?.checked_mul(factor)?.to_string())
}

fn usual_address(key: &str) -> Option<&'static str> {
    USUAL_ADDRESSES.iter().find(|(name, _)| *name == key).map(|(_, address)| *address)
}

/// Completes a port by the usual address, or an address by the usual port.
fn as_address(key: &str, word: &str) -> Option<String> {
    let usual: SocketAddr = usual_address(key)?.parse().ok()?;
    let word = word.replace("localhost", "127.0.0.1");
    let address = match (word.trim_start_matches(['*', ':']).parse::<u16>(), word.parse::<IpAddr>()) {
        (_, Ok(address)) => SocketAddr::new(address, usual.port()),
        (Ok(port), _) => SocketAddr::new(usual.ip(), port),
        _ => word.parse().ok()?,
    };
    Some(format!("\"{address}\""))
}

fn as_string(_: &str, word: &str) -> Option<String> {
    (!word.contains('"')).then(|| format!("{word:?}"))
}

/// Returns header, path and line of each setting in the example file, also of those in comments.
fn example_settings() -> Vec<(&'static str, String, String)> {
    let mut settings = Vec::new();
    for section in catalogue::sections() {
        settings.extend(section.lines().map(|line| {
            let name = line.name;
            (section.header, format!("{}.{name}", section.name()), format!("{name} = {}", line.value))
        }));
    }
    settings
}

/// Returns an example for a setting, for the setting that contains it, or for a section.
fn example(key: &str) -> Option<String> {
    if let Some(address) = usual_address(key) {
        let (_, name) = key.rsplit_once('.')?;
        let is_list = !name.ends_with("server");
        return Some(if is_list {
            format!("{name} = [\"{address}\"]")
        } else {
            format!("{name} = \"{address}\"")
        });
    }
    let settings = example_settings();
    let setting = settings.iter().find(|(_, path, _)| key == path || key.starts_with(&format!("{path}.")));
    let section = || settings.iter().find(|(header, ..)| section_of(header) == Some(key));
    setting.map(|(.., line)| line.clone()).or_else(|| section().map(|(header, ..)| (*header).to_owned()))
}

/// Names the sections that have a setting which is unknown in its present one.
fn add_section(error: &mut ConfigError) {
    let end = format!(".{}", error.key.rsplit('.').next().unwrap_or_default());
    let settings = example_settings();
    let mut headers: Vec<&str> =
        settings.iter().filter(|one| one.1.ends_with(&end)).map(|one| one.0).collect();
    headers.dedup();
    if (1..=3).contains(&headers.len()) {
        error.message += &format!(". It may belong below {}", headers.join(" or "));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_show_right_form() {
        for (text, expected) in [
            ("[public]\nhttps = 443", "public.https: expected a list: write https = [\"[::]:443\"]"),
            ("[public]\nhttps = [443, 8443] # both", "write https = [\"[::]:443\", \"[::]:8443\"]"),
            ("[public]\nhttps = \"0.0.0.0:443\"", "write https = [\"0.0.0.0:443\"]"),
            ("[public]\nhttps = [::]:443", "write https = [\"[::]:443\"]"),
            ("[public]\nhttps = true", "for example: https = [\"[::]:443\"]"),
            ("[pop3]\npop3 = false", "write pop3 = []"),
            ("[http]\nlisten = 8000", "write listen = [\"127.0.0.1:8000\"]"),
            ("[dns]\nservers = [\"192.0.2.1\"]", "write servers = [\"192.0.2.1:53\"]"),
            ("[doctor]\ntime_server = \"ntp.example\"", "for example: time_server = \"192.0.2.123:123\""),
            ("[public]\nconsole = yes", "write console = true"),
            ("[public]\nconsole = \"true\"", "expected a boolean: write console = true"),
            ("[server]\nhost_name = mx.example.org", "write host_name = \"mx.example.org\""),
            ("[server]\npublic_names = \"a.example, b.example\"", "= [\"a.example\", \"b.example\"]"),
            ("[[login.ldap]]\nservers = \"ldap://a.example\"", "write servers = [\"ldap://a.example\"]"),
            ("[smtp]\nmessage_octets = \"50 MB\"", "write message_octets = 50000000"),
            ("[queue]\nlifetime_seconds = 2d", "write lifetime_seconds = 172800"),
            ("[outbound]\nport = 70000", "from 0 to 65535, for example: port = 25"),
            ("[filters]\nspamd = \"127.0.0.1:783\"", "for example: spamd = { address = "),
            ("acme = true", "expected a table, for example: [acme]"),
            ("[outbound.route]\ndomain = \"*\"", "write [[outbound.route]]"),
            ("[[acme]]\nenabled = true", "write [acme]"),
            ("[server]\nhttps = []", "It may belong below [public]"),
        ] {
            let shown = Config::parse(text).expect_err("invalid").to_string();
            assert!(shown.contains(expected), "{text}: {shown}");
        }
    }

    #[test]
    fn typed_values_get_type_of_setting() {
        for (key, text, expected) in [
            ("smtp.message_octets", "50MB", "50000000"),
            ("queue.lifetime_seconds", "2d", "172800"),
            ("policy.enabled", "no", "false"),
            ("policy.greylisting", "off", "\"off\""),
            ("log.level", "info,sterna_gateway=debug", "\"info,sterna_gateway=debug\""),
            ("login.trusted_networks", "10.0.0.0/8, ::1", "[\"10.0.0.0/8\", \"::1\"]"),
            ("login.trusted_networks", "[]", "[]"),
            ("smtp.recipients", "many", "\"many\""),
        ] {
            assert_eq!(typed_value(key, text).to_string(), expected, "{key}");
        }
    }

    #[test]
    fn usual_addresses_belong_to_settings() {
        let settings = example_settings();
        for (key, _) in USUAL_ADDRESSES {
            assert!(settings.iter().any(|(_, path, _)| key.starts_with(path.as_str())), "{key}");
        }
        let listeners = Config::default().client_listeners().map(|(key, _)| key);
        assert!(listeners.iter().all(|key| usual_address(key).is_some()), "{listeners:?}");
    }
}
