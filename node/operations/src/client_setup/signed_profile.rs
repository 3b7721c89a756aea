//! Signs the Apple configuration profile with the server's TLS certificate.

use sterna_gateway_net::{ServerTls, is_valid_for};
use sterna_node_config::mail_servers::MailServers;
use sterna_storage_types::Address;

use super::{apple_profile, signature};

/// The settings and certificates from which the answers to mail programs are built.
#[derive(Debug, Clone)]
pub struct ClientSetup {
    /// The servers that are announced to mail programs.
    pub servers: MailServers,
    /// Certificates that may sign profiles; `None` in tests.
    pub tls: Option<ServerTls>,
}

impl ClientSetup {
    /// Returns the profile for an address, and whether it is signed. It is signed only if a certificate for
    /// the announced host name is suitable for signing.
    pub fn signed_profile(&self, address: &Address) -> (Vec<u8>, bool) {
        let document = apple_profile::document(&self.servers, address).into_bytes();
        let keys = self.tls.iter().flat_map(ServerTls::loaded);
        let mut keys = keys.filter(|key| is_valid_for(key, self.servers.host_name.as_str()));
        match keys.find_map(|key| signature::sign(&key, &document)) {
            Some(signed) => (signed, true),
            None => (document, false),
        }
    }
}

/// Returns the path and query at which the HTTPS port serves the profile for an address.
pub fn signed_profile_path(address: &Address) -> String {
    let address: String = url::form_urlencoded::byte_serialize(address.to_string().as_bytes()).collect();
    format!("/email.mobileconfig?email={address}&signed=yes")
}
