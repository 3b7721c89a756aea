//! The answers to Outlook: Autodiscover version 1 in XML, and version 2 in JSON, which only refers the client
//! to version 1.

use quick_xml::Reader;
use quick_xml::events::Event;
use serde_json::{Value, json};
use sterna_node_config::mail_servers::MailServers;
use sterna_storage_types::{Address, DomainName};

use super::xml::escape;

/// Reads the address from a request. Returns `None` if the request is not valid XML or contains no address.
pub(super) fn requested_address(request: &[u8]) -> Option<Address> {
    let mut reader = Reader::from_str(std::str::from_utf8(request).ok()?);
    loop {
        match reader.read_event().ok()? {
            Event::Start(element) if element.local_name().as_ref().eq_ignore_ascii_case("EMailAddress") => {
                let text = reader.read_text(element.name()).ok()?.into_inner();
                return quick_xml::escape::unescape(&text).ok()?.trim().parse().ok();
            }
            Event::Eof => return None,
            _ => {}
        }
    }
}

/// Returns the settings for an address.
pub(super) fn document(servers: &MailServers, address: &Address) -> String {
    let login = escape(&address.to_string());
    let protocol = |kind: &str, port: u16| {
        format!(
            "      <Protocol>
        <Type>{kind}</Type>
        <Server>{host}</Server>
        <Port>{port}</Port>
        <LoginName>{login}</LoginName>
        <SSL>on</SSL>
        <SPA>off</SPA>
        <AuthRequired>on</AuthRequired>
      </Protocol>
",
            host = servers.host_name
        )
    };
    let imap = protocol("IMAP", servers.imaps_port);
    let smtp = protocol("SMTP", servers.submissions_port);
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<Autodiscover xmlns="http://schemas.microsoft.com/exchange/autodiscover/responseschema/2006">
  <Response xmlns="http://schemas.microsoft.com/exchange/autodiscover/outlook/responseschema/2006a">
    <Account>
      <AccountType>email</AccountType>
      <Action>settings</Action>
{imap}{smtp}    </Account>
  </Response>
</Autodiscover>
"#
    )
}

/// Returns the version 2 response, which contains the URL for `protocol`. If `protocol` is not supported,
/// returns `Err` with an error document, which the caller sends with status `400`. `host` is the name by
/// which the client has reached this server.
pub(super) fn endpoint(protocol: &str, host: &DomainName) -> Result<Value, Value> {
    // The comparison ignores case, because Outlook writes "Autodiscoverv1".
    match protocol.eq_ignore_ascii_case("AutodiscoverV1") {
        true => Ok(json!({
            "Protocol": "AutodiscoverV1",
            "Url": format!("https://{host}/autodiscover/autodiscover.xml"),
        })),
        false => Err(json!({
            "ErrorCode": "InvalidProtocol",
            "ErrorMessage": "The only supported protocol is 'AutodiscoverV1'.",
        })),
    }
}
