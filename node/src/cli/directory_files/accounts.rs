//! Files with accounts: a JSON object on each line, a JSON array, a table, LDIF, or a passwd-file of Dovecot.

use std::io::{self, BufRead, BufReader, Read};

use anyhow::{Context as _, bail};
use serde_json::Value;
use sterna_storage::types::DomainName;

use super::account_line::{AccountLine, complete, split_password};
use super::ldif::{LdifAccounts, is_ldif};
use super::table::Table;
use super::{quota, utf8::Utf8Reader};
use crate::http::types::{ImportedAccountView, TypedAddress};
use crate::limits;

/// For each column of a table, the names that are accepted in the header.
const COLUMNS: &[&[&str]] = &[
    &["address", "email", "emailaddress", "mail", "username", "user", "login", "account"],
    &["name", "displayname", "fullname"],
    &["password"],
    &["passwordhash", "hash"],
    &["quota", "quotaoctets", "quotabytes"],
    &["forward", "forwardto", "forwardaddress"],
];

type Lines<'a> = Box<dyn Iterator<Item = anyhow::Result<AccountLine>> + 'a>;

/// The accounts in an import file.
pub(in crate::cli) struct AccountFile<'a> {
    pub(in crate::cli) lines: Lines<'a>,
    /// Names of columns that are not read.
    pub(in crate::cli) ignored_columns: Vec<String>,
}

/// Reads a file in any of the supported formats. `domain` is added to names that have no domain.
pub(in crate::cli) fn read<'a>(
    input: impl Read + 'a,
    domain: Option<DomainName>,
) -> anyhow::Result<AccountFile<'a>> {
    let mut input = BufReader::with_capacity(limits::IMPORT_LINE_OCTETS, Utf8Reader::new(input)?);
    let first = first_line(&mut input)?;
    let lines: Lines<'a> = match first.trim_start().chars().next() {
        None => Box::new(std::iter::empty()),
        Some('{') => Box::new(JsonLines { input, number: 0 }),
        Some('[') => json_array(input)?,
        _ if is_ldif(&first) => Box::new(LdifAccounts::new(input, domain)),
        _ if is_passwd(&first) => Box::new(PasswdLines { lines: JsonLines { input, number: 0 }, domain }),
        _ => return table(input, &first, domain),
    };
    Ok(AccountFile { lines, ignored_columns: Vec::new() })
}

/// Returns whether the line begins with a login name and a colon.
fn is_passwd(line: &str) -> bool {
    let is_name = |name: &str| !name.contains([',', ';', '\t', ' ']);
    line.starts_with('#') || line.split_once(':').is_some_and(|(name, _)| is_name(name))
}

/// Returns the first line that is not blank, with its line ending, without consuming it. Returns only the
/// start of the line if the rest is not buffered yet.
pub(super) fn first_line(input: &mut impl BufRead) -> io::Result<String> {
    let text = String::from_utf8_lossy(input.fill_buf()?).into_owned();
    Ok(text.split_inclusive('\n').find(|line| !line.trim().is_empty()).unwrap_or_default().to_owned())
}

/// Reads JSON objects, one per line. The length of a line is limited.
struct JsonLines<R> {
    input: R,
    number: u64,
}

impl<R: BufRead> JsonLines<R> {
    /// Returns the next line that is not empty, with its number.
    fn next_line(&mut self) -> anyhow::Result<Option<(u64, Vec<u8>)>> {
        loop {
            self.number += 1;
            let (number, most, mut line) = (self.number, limits::IMPORT_LINE_OCTETS, Vec::new());
            let read = (&mut self.input).take(most as u64 + 1).read_until(b'\n', &mut line);
            read.with_context(|| format!("reading line {number}"))?;
            if line.len() > most {
                bail!("line {number} is longer than {most} octets: expected one account on each line");
            }
            if line.is_empty() {
                return Ok(None);
            }
            if !line.trim_ascii().is_empty() {
                return Ok(Some((number, line)));
            }
        }
    }
}

impl<R: BufRead> Iterator for JsonLines<R> {
    type Item = anyhow::Result<AccountLine>;

    fn next(&mut self) -> Option<Self::Item> {
        let line = self.next_line().transpose()?;
        Some(line.map(|(number, line)| {
            let account = match serde_json::from_slice(&line) {
                Ok(value) => of_json(value),
                Err(_) => {
                    Err("not JSON: expected one account, such as {\"address\": \"ann@example.org\"}"
                        .to_owned())
                }
            };
            AccountLine { number, account, password: None }
        }))
    }
}

fn json_array<'a>(input: impl Read) -> anyhow::Result<Lines<'a>> {
    let accounts: Vec<Value> = serde_json::from_reader(input.take(limits::IMPORT_ARRAY_OCTETS))
        .context("the file is not a JSON array")?;
    let line = |(number, value)| Ok(AccountLine { number, account: of_json(value), password: None });
    Ok(Box::new((1..).zip(accounts).map(line)))
}

fn of_json(mut value: Value) -> Result<ImportedAccountView, String> {
    if let Some(octets) = value.get_mut("quota_octets").filter(|octets| !octets.is_u64() && !octets.is_null())
    {
        let text = octets.as_str().map_or_else(|| octets.to_string(), str::to_owned);
        *octets = quota::parse(&text)?.into();
    }
    serde_json::from_value(value).map_err(|error| error.to_string())
}

fn table<'a>(
    input: impl Read + 'a,
    first: &str,
    domain: Option<DomainName>,
) -> anyhow::Result<AccountFile<'a>> {
    let (table, ignored_columns) = Table::open(input, first, COLUMNS)?;
    let lines = table.map(move |row| {
        let row = row?;
        let [address, name, password, hash, octets, forward] = &row.values[..] else {
            bail!("a row has missing columns")
        };
        let (password_hash, password) = match split_password(hash) {
            (None, None) => split_password(password),
            // A hash without a prefix, such as a bare MD5 hash, must not be mistaken for the password.
            (None, Some(_)) if !hash.starts_with('{') => (Some(hash.clone()), None),
            found => found,
        };
        let account = complete(address, domain.as_ref()).and_then(|address| {
            let forward = addresses(forward)?;
            let quota_octets = quota::parse(octets)?;
            Ok(ImportedAccountView { address, name: name.clone(), password_hash, quota_octets, forward })
        });
        Ok(AccountLine { number: row.line, account, password })
    });
    Ok(AccountFile { lines: Box::new(lines), ignored_columns })
}

/// Lines of a passwd-file: `user:password:uid:gid:name:home:shell:extra fields`.
struct PasswdLines<R> {
    lines: JsonLines<R>,
    domain: Option<DomainName>,
}

impl<R: BufRead> Iterator for PasswdLines<R> {
    type Item = anyhow::Result<AccountLine>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.lines.next_line().transpose()? {
                Ok((_, line)) if line.starts_with(b"#") => {}
                Ok((number, line)) => {
                    let text = String::from_utf8_lossy(&line).into_owned();
                    return Some(Ok(of_passwd(number, text.trim_end(), self.domain.as_ref())));
                }
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

fn of_passwd(number: u64, line: &str, domain: Option<&DomainName>) -> AccountLine {
    let fields: Vec<&str> = line.splitn(8, ':').collect();
    let field = |at: usize| fields.get(at).copied().unwrap_or_default();
    let (password_hash, password) = split_password(field(1));
    let account = complete(field(0), domain).and_then(|address| {
        let rule = field(7).split_ascii_whitespace().find_map(dovecot_quota).transpose()?;
        // The name field may contain further values, separated by commas.
        let name = field(4).split(',').next().unwrap_or_default().to_owned();
        Ok(ImportedAccountView {
            address,
            name,
            password_hash,
            quota_octets: rule.flatten(),
            forward: Vec::new(),
        })
    });
    AccountLine { number, account, password }
}

/// Returns the limit that an extra field sets: `userdb_quota_rule=*:storage=5G`, or
/// `userdb_quota_storage_size=5G`. Only the default rule, `*` or `?`, limits the account. Other rules apply
/// to the mailboxes that they name.
fn dovecot_quota(field: &str) -> Option<Result<Option<u64>, String>> {
    let (name, value) = field.split_once('=')?;
    // Further rules are numbered: `quota_rule2`.
    match name.trim_start_matches("userdb_").trim_end_matches(|character: char| character.is_ascii_digit()) {
        "quota_rule" => {
            let ("*" | "?", rule) = value.split_once(':')? else { return None };
            rule.split(':').find_map(|limit| match limit.split_once('=')? {
                ("storage", size) => Some(quota::parse_dovecot(size, 1024)),
                ("bytes", size) => Some(quota::parse_dovecot(size, 1)),
                _ => None,
            })
        }
        "quota_storage_size" => Some(quota::parse_dovecot(value, 1)),
        _ => None,
    }
}

/// Parses addresses that are separated by commas, semicolons or spaces.
pub(super) fn addresses(text: &str) -> Result<Vec<TypedAddress>, String> {
    let parts = text.split([',', ';', ' ', '\t']).filter(|part| !part.is_empty());
    parts.map(str::parse).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str) -> Vec<AccountLine> {
        let domain = Some("example.org".parse().expect("a name"));
        read(text.as_bytes(), domain).expect("reads").lines.map(|line| line.expect("a line")).collect()
    }

    /// Describes the accounts of a file.
    fn facts(text: &str) -> Vec<String> {
        let fact = |line: AccountLine| match line.account {
            Ok(account) => {
                let secret =
                    account.password_hash.or(line.password.map(|password| password.expose().clone()));
                let (quota, forward) = (account.quota_octets.unwrap_or(0), account.forward.len());
                format!(
                    "{} {} {} {quota} {forward}",
                    account.address,
                    account.name,
                    secret.unwrap_or_default()
                )
            }
            Err(error) => format!("{}: {error}", line.number),
        };
        lines(text).into_iter().map(fact).collect()
    }

    #[test]
    fn accounts_of_all_forms_read_alike() {
        let wanted = ["ann@example.org Ann $2y$x 5000000 0"];
        assert_eq!(
            facts(
                "{\"address\":\"ann@example.org\",\"name\":\"Ann\",\"password_hash\":\"$2y$x\",\"quota_octets\":5000000.0}"
            ),
            wanted
        );
        assert_eq!(
            facts(
                "[{\"address\":\"ann@example.org\",\"name\":\"Ann\",\"password_hash\":\"$2y$x\",\"quota_octets\":\"5 MB\"}]"
            ),
            wanted
        );
        assert_eq!(facts("\u{feff}E-Mail;Name;Password;Quota\r\nann@example.org;Ann;$2y$x;5MB\r\n"), wanted);
        assert_eq!(
            facts(
                "# users\nann:{PLAIN}a:b::::::\nbob@example.org:$2y$x:5000:5000:Bob,,:/home/bob::userdb_quota_rule=*:storage=1M\n"
            ),
            ["ann@example.org  a 0 0", "bob@example.org Bob $2y$x 1048576 0"]
        );
    }

    #[test]
    fn passwd_quota_comes_from_default_rule() {
        for (extra, octets) in [
            ("userdb_quota_rule=*:bytes=1G", 1 << 30),
            ("userdb_quota_rule=*:messages=5:bytes=100", 100),
            ("userdb_quota_rule=?:storage=100", 102_400),
            ("userdb_quota_rule=Trash:storage=100M", 0),
            ("userdb_quota_rule=Trash:storage=+100M userdb_quota_rule2=*:storage=1M", 1 << 20),
        ] {
            let found = facts(&format!("ann:$2y$x::::::{extra}\n"));
            assert_eq!(found, [format!("ann@example.org  $2y$x {octets} 0")], "{extra}");
        }
    }

    #[test]
    fn passwords_in_the_clear_are_no_hashes() {
        let [line] = &lines("address,password,forward\nann,correct horse,a@b.c d@e.f\n")[..] else {
            panic!("expected 1 line")
        };
        assert!(line.password.is_some());
        let account = line.account.as_ref().expect("valid");
        assert_eq!((account.password_hash.as_ref(), account.forward.len()), (None, 2));
    }

    #[test]
    fn column_of_hashes_has_no_bare_passwords() {
        let found = lines("address\tpassword_hash\nann\t5f4dcc3b5aa765d6\nbob\t{PLAIN}word\ncid\t\n");
        let kinds = |line: &AccountLine| {
            (line.account.as_ref().expect("valid").password_hash.is_some(), line.password.is_some())
        };
        assert_eq!(
            found.iter().map(kinds).collect::<Vec<_>>(),
            [(true, false), (false, true), (false, false)]
        );
    }

    #[test]
    fn invalid_lines_name_number_and_cause() {
        let found =
            facts("{\"address\":\"a@b.c\"}\n\nx\n{\"address\":\"a@b.c\",\"quota_octets\":\"1.234\"}\n");
        assert!(
            found[1].starts_with("3: not JSON") && found[2].starts_with("4: \"1.234\" is not a size"),
            "{found:?}"
        );
        let file = read(&b"address,city\na@b.c,x\n"[..], None).expect("reads");
        assert_eq!(file.ignored_columns, ["city"]);
    }

    #[test]
    fn import_rejects_overlong_lines() {
        let long = [b"{}\n".as_slice(), &vec![b' '; limits::IMPORT_LINE_OCTETS + 1]].concat();
        let mut lines = read(&long[..], None).expect("reads").lines;
        assert!(lines.next().expect("a line").is_ok());
        assert!(lines.next().expect("a line").err().expect("too long").to_string().contains("line 2"));
    }
}
