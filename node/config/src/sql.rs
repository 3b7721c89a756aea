//! `[[login.sql]]`: SQL databases with password hashes. Settings that cannot work are refused when the TOML
//! table is parsed.

use std::path::PathBuf;

use serde::Deserialize;
use sterna_gateway_login::{InlinePassword, PasswordSource, SqlConfig, SqlKind, SqlServer};
use sterna_storage_types::DomainName;
use url::Url;

use super::ldap::{TlsSetting, names_user};
use super::outbound_route::is_loopback;

/// A validated `[[login.sql]]` table.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(try_from = "SqlTable")]
pub struct SqlSection(SqlConfig);

/// The table as written in the file, before validation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SqlTable {
    #[serde(default)]
    domains: Vec<DomainName>,
    servers: Vec<String>,
    #[serde(default)]
    tls: TlsSetting,
    authority: Option<PathBuf>,
    login: String,
    password: Option<InlinePassword>,
    password_file: Option<PathBuf>,
    query: String,
}

impl SqlSection {
    /// Returns the settings for the gateway.
    pub(super) fn sql_config(&self) -> SqlConfig {
        self.0.clone()
    }

    /// Returns the file with the password for the database, if there is one.
    pub(super) fn password_file(&self) -> Option<PathBuf> {
        self.0.password.as_ref()?.file()
    }

    /// Returns the paths in the table.
    pub(super) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        self.0.password.iter_mut().filter_map(PasswordSource::file_mut).chain(&mut self.0.authority)
    }

    /// Returns a warning if password hashes are read from another machine without TLS.
    pub(super) fn warning(&self) -> Option<String> {
        let plain = self.0.servers.iter().find(|server| !self.0.tls && !is_loopback(&server.host))?;
        Some(format!("login.sql reads password hashes from {plain} without TLS: remove tls = \"off\""))
    }
}

impl TryFrom<SqlTable> for SqlSection {
    type Error = String;

    fn try_from(table: SqlTable) -> Result<Self, Self::Error> {
        let SqlTable { domains, servers, tls, authority, login, password, password_file, query } = table;
        let password = PasswordSource::either("password", password.as_ref(), password_file.as_ref())?;
        // The error does not quote the URL, because the URL may contain a password.
        let servers = servers.iter().map(|url| server(url)).collect::<Option<Vec<_>>>();
        let servers = servers.filter(|servers| !servers.is_empty()).ok_or(
            "servers must list postgresql://HOST/DATABASE or mysql://HOST/DATABASE, with :PORT if needed and \
             nothing else",
        )?;
        check_query(&query)?;
        let tls = tls == TlsSetting::Required;
        Ok(Self(SqlConfig { domains, servers, tls, authority, login, password, query }))
    }
}

fn server(text: &str) -> Option<SqlServer> {
    let url = Url::parse(text).ok().filter(|_| !text.contains(['@', '?', '#', '%']))?;
    let (kind, port) = match url.scheme() {
        "postgresql" | "postgres" => (SqlKind::PostgreSql, 5432),
        "mysql" | "mariadb" => (SqlKind::MySql, 3306),
        _ => return None,
    };
    let host = url.host_str()?.trim_matches(['[', ']']).to_owned();
    let database = url.path().strip_prefix('/').filter(|name| !name.is_empty() && !name.contains('/'))?;
    Some(SqlServer { kind, host, port: url.port().unwrap_or(port), database: database.to_owned() })
}

fn check_query(query: &str) -> Result<(), &'static str> {
    if !names_user(query) {
        return Err("query must contain {address} or {local}, which stand for the user's address");
    }
    let mut quoted = query.split('\'').skip(1).step_by(2);
    match quoted.any(|text| names_user(text) || text.contains("{domain}")) {
        true => Err(
            "query has a placeholder in quotes: placeholders are bound as parameters, so remove the quotes, \
             as in username = {address}",
        ),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(server: &str, query: &str) -> Result<SqlSection, String> {
        let table = format!("servers = [{server:?}]\nlogin = \"sterna\"\ntls = \"off\"\nquery = {query:?}");
        toml::from_str(&table).map_err(|error| error.message().to_owned())
    }

    #[test]
    fn sql_tables_are_checked() {
        let query = "SELECT hash FROM users WHERE kind = 'mail' AND name = {address}";
        let local = parse("mariadb://[::1]/mail", query).expect("valid");
        let expected =
            SqlServer { kind: SqlKind::MySql, host: "::1".into(), port: 3306, database: "mail".into() };
        assert_eq!((local.warning(), local.0.servers), (None, vec![expected]));
        let remote = parse("postgresql://db.example:6432/mail", query).expect("valid");
        assert!(remote.warning().expect("no TLS").contains("db.example:6432/mail"));
        for wrong in
            ["db.example", "mysql://db.example", "sqlite://a/b", "mysql://ann:secret@db.example/mail"]
        {
            assert!(parse(wrong, query).expect_err(wrong).starts_with("servers must list"));
        }
        for (wrong, reason) in [("SELECT 1", "must contain"), ("SELECT 1 WHERE a = '{local}@x'", "in quotes")]
        {
            assert!(parse("mysql://db.example/mail", wrong).expect_err(wrong).contains(reason));
        }
    }
}
