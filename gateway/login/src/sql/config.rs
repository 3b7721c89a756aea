//! Settings of an SQL database with password hashes.

use std::fmt;
use std::path::PathBuf;

use sterna_storage_types::DomainName;

use crate::password_source::PasswordSource;

/// An SQL database with password hashes, and the accounts that use it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SqlConfig {
    /// Domains of the accounts that use this database. An empty list means all domains.
    pub domains: Vec<DomainName>,
    /// The servers, in the order in which they are tried.
    pub servers: Vec<SqlServer>,
    /// Whether connections need TLS.
    pub tls: bool,
    /// PEM file with a CA that is trusted in addition to the system's CAs.
    pub authority: Option<PathBuf>,
    /// The database user that Sterna logs in as.
    pub login: String,
    /// The database user's password. It is read for each new connection.
    pub password: Option<PasswordSource>,
    /// SQL query that returns the hash in its first column. `{address}`, `{local}` and `{domain}` become
    /// bound parameters.
    pub query: String,
}

/// One server of a database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SqlServer {
    /// The protocol that the server speaks.
    pub kind: SqlKind,
    /// Name or IP address, without brackets.
    pub host: String,
    /// TCP port.
    pub port: u16,
    /// Name of the database.
    pub database: String,
}

/// The protocol of a database server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SqlKind {
    /// PostgreSQL.
    PostgreSql,
    /// MySQL and MariaDB.
    MySql,
}

impl fmt::Display for SqlServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}/{}", self.host, self.port, self.database)
    }
}
