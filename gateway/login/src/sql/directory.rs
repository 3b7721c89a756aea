//! Reads password hashes over a small connection pool, from the first server that answers.

use std::sync::Arc;

use mysql_async::SslOpts;
use parking_lot::Mutex;
use rustls::ClientConfig;
use sterna_gateway_net::{TlsError, client_tls as tls};
use sterna_storage_types::{Address, Secret};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::config::{SqlConfig, SqlKind, SqlServer};
use super::mysql::{self, MySql};
use super::postgres::{Postgres, SQL_TIMEOUT};
use crate::failover::Failover;
use crate::password::PasswordError;

/// Maximum number of connections from a node to an SQL database with password hashes. A query takes about a
/// millisecond.
///
/// Past the limit: further logins wait for a connection.
const SQL_CONNECTIONS: usize = 8;

/// An SQL database in use, created from an [`SqlConfig`].
pub(crate) struct SqlDirectory {
    config: SqlConfig,
    /// The TLS settings for the PostgreSQL library and for the MySQL library; `None` without TLS.
    tls: Option<(Arc<ClientConfig>, SslOpts)>,
    /// One permit for each connection in use.
    permits: Semaphore,
    idle: Mutex<Vec<Connection>>,
    failover: Failover,
}

enum Connection {
    Postgres(Postgres),
    MySql(MySql),
}

type Hash = Option<Secret<String>>;

impl SqlDirectory {
    pub(crate) fn new(config: SqlConfig) -> Result<Self, TlsError> {
        let authority = config.authority.as_deref();
        let tls = match config.tls {
            true => Some((tls::verified(authority)?, mysql::tls_options(authority))),
            false => None,
        };
        Ok(Self {
            config,
            tls,
            permits: Semaphore::new(SQL_CONNECTIONS),
            idle: Mutex::default(),
            failover: Failover::default(),
        })
    }

    pub(crate) fn config(&self) -> &SqlConfig {
        &self.config
    }

    /// Returns the account's hash, or `None` if the query returns no row or a NULL value. Fails if no server
    /// answers the query.
    pub(crate) async fn hash(&self, address: &Address) -> Result<Hash, PasswordError> {
        let Ok(Ok(_permit)) = timeout(SQL_TIMEOUT, self.permits.acquire()).await else {
            // Meaning: the login gets a temporary error.
            // Remedy: check why the SQL server is slow.
            tracing::warn!("cannot read a password hash: all SQL connections are in use");
            return Err(PasswordError::Unchecked);
        };
        let idle = self.idle.lock().pop();
        if let Some(connection) = idle {
            match timeout(SQL_TIMEOUT, self.query(connection, address)).await {
                Ok(Ok(hash)) => return Ok(hash),
                // Servers and firewalls close idle connections. The other pooled connections have been idle
                // even longer than this one, so drop them too.
                _ => self.idle.lock().clear(),
            }
        }
        let order = self.failover.order(self.config.servers.len());
        for index in &order {
            let server = &self.config.servers[*index];
            let ask = Box::pin(async { self.query(self.connect(server).await?, address).await });
            let reason = match timeout(SQL_TIMEOUT, ask).await {
                Ok(Ok(hash)) => {
                    self.failover.answered(&order, *index);
                    return Ok(hash);
                }
                Ok(Err(reason)) => reason,
                Err(_) => "timed out".to_owned(),
            };
            // Meaning: the next server is tried; after the last, the login gets a temporary error.
            // Remedy: see `reason`; check `server`.
            tracing::warn!(%server, reason, "cannot read a password hash from an SQL server");
        }
        Err(PasswordError::Unchecked)
    }

    async fn connect(&self, server: &SqlServer) -> Result<Connection, String> {
        let password = match &self.config.password {
            Some(source) => Some(source.read().await.map_err(|error| format!("{source}: {error}"))?),
            None => None,
        };
        let tls = self.tls.as_ref();
        let login = &self.config.login;
        let password = password.as_ref();
        Ok(match server.kind {
            SqlKind::PostgreSql => {
                Connection::Postgres(Postgres::connect(server, tls.map(|tls| &tls.0), login, password).await?)
            }
            SqlKind::MySql => {
                Connection::MySql(MySql::connect(server, tls.map(|tls| &tls.1), login, password).await?)
            }
        })
    }

    /// Runs the query. If the query succeeds, the connection is returned to the pool.
    async fn query(&self, mut connection: Connection, address: &Address) -> Result<Hash, String> {
        let mut rows = match &mut connection {
            Connection::Postgres(connection) => connection.query(&self.config.query, address).await?,
            Connection::MySql(connection) => connection.query(&self.config.query, address).await?,
        };
        if rows.len() > 1 {
            return Err(format!("the query returns more than one row for {address}"));
        }
        self.idle.lock().push(connection);
        // Columns of a fixed width are padded with spaces.
        Ok(rows.pop().flatten().map(|hash| Secret::new(hash.trim_end().to_owned())))
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use futures::future::join_all;
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn silent_sql_servers_time_out() {
        let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
        let port = silent.local_addr().expect("bound").port();
        let server = |kind| SqlServer { kind, host: "127.0.0.1".into(), port, database: "mail".into() };
        let config = SqlConfig {
            domains: Vec::new(),
            servers: vec![server(SqlKind::PostgreSql), server(SqlKind::MySql)],
            tls: false,
            authority: None,
            login: "reader".into(),
            password: None,
            query: "SELECT {address}".into(),
        };
        let directory = SqlDirectory::new(config).expect("valid");
        let began = Instant::now();
        let address = "ann@a.example".parse().expect("an address");
        let results = join_all((0..10 * SQL_CONNECTIONS).map(|_| directory.hash(&address))).await;
        assert!(results.iter().all(|result| matches!(result, Err(PasswordError::Unchecked))));
        assert_eq!(began.elapsed().as_secs(), 2 * SQL_TIMEOUT.as_secs(), "one timeout per server");
    }
}
