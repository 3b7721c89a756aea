//! One connection to MySQL or MariaDB.

use std::path::Path;

use mysql_async::prelude::Queryable as _;
use mysql_async::{Conn, OptsBuilder, SslOpts};
use rustls::RootCertStore;
use sterna_storage_types::{Address, Secret};

use super::config::SqlServer;
use crate::placeholders::fill_in;

/// Maximum size of a packet. Otherwise the library takes the limit from the server.
const PACKET_OCTETS: usize = 1 << 20;

/// An open connection. Dropping it closes it.
pub(super) struct MySql(Conn);

/// Returns settings that trust the system's CAs and those of the PEM file `authority`.
pub(super) fn tls_options(authority: Option<&Path>) -> SslOpts {
    let system = rustls_native_certs::load_native_certs().certs.into_iter();
    // Leave out certificates that cannot be parsed, because the library would fail on them.
    let system = system.filter(|certificate| RootCertStore::empty().add(certificate.clone()).is_ok());
    let roots = system.map(|certificate| certificate.to_vec().into());
    let roots = roots.chain(authority.map(|path| path.to_owned().into()));
    SslOpts::default().with_disable_built_in_roots(true).with_root_certs(roots.collect())
}

impl MySql {
    pub(super) async fn connect(
        server: &SqlServer,
        tls: Option<&SslOpts>,
        login: &str,
        password: Option<&Secret<String>>,
    ) -> Result<Self, String> {
        let options = OptsBuilder::default()
            .ip_or_hostname(&server.host)
            .tcp_port(server.port)
            // By default the library would switch to the Unix socket that the server names.
            .prefer_socket(false)
            .max_allowed_packet(Some(PACKET_OCTETS))
            .db_name(Some(&server.database))
            .user(Some(login))
            .pass(password.map(Secret::expose))
            .ssl_opts(tls.cloned());
        Conn::new(options).await.map(Self).map_err(|error| error.to_string())
    }

    /// Runs the query, and returns the first column of at most two rows.
    pub(super) async fn query(
        &mut self,
        query: &str,
        address: &Address,
    ) -> Result<Vec<Option<String>>, String> {
        let mut values = Vec::new();
        let query = fill_in(query, address, |value| {
            values.push(value);
            "?"
        });
        let mut rows = self.0.exec_iter(query, values).await.map_err(|error| error.to_string())?;
        let mut found = Vec::new();
        while found.len() < 2
            && let Some(mut row) = rows.next().await.map_err(|error| error.to_string())?
        {
            // The driver's error is dropped, because it contains the column's value.
            found.push(row.take_opt(0).and_then(Result::ok).ok_or("the first column is not text")?);
        }
        Ok(found)
    }
}
