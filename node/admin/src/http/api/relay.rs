//! Checks the server to which a domain relays its mail.

use std::net::{IpAddr, UdpSocket};

use sterna_node_api::RelayTarget;
use sterna_storage_directory::DomainRelay;

use crate::http::error::{ApiError, ApiResult};
use crate::http::state::ApiState;

/// Returns where a domain relays its mail. Rejects this installation itself as the target, because that would
/// be a mail loop.
pub(super) async fn relay(
    state: &ApiState,
    target: RelayTarget,
    any_recipient: bool,
) -> ApiResult<DomainRelay> {
    let hosts = state.mail_hosts().await?;
    let RelayTarget { host, port } = target;
    let mut names = hosts.primary.iter().chain(&hosts.backup).chain([&state.host_name]);
    let is_here = match host.parse::<IpAddr>() {
        Ok(address) => is_address_of_this_machine(address),
        Err(_) => names.any(|name| *name.as_str() == *host),
    };
    if is_here && state.mx_ports.contains(&port) {
        let text = format!("{host} port {port} is this server: name the server that has the mailboxes");
        return Err(ApiError::invalid(text));
    }
    Ok(DomainRelay { host, port, any_recipient })
}

/// Returns whether the address belongs to this machine. The test is to bind a socket to it, which succeeds
/// only for a local address.
fn is_address_of_this_machine(address: IpAddr) -> bool {
    UdpSocket::bind((address, 0)).is_ok()
}
