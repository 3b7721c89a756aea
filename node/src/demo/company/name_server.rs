//! A name server on loopback for the company's outside senders, so that their mail is checked like real mail. It
//! refuses names outside `.example` and `.test`, for which the demo's server then asks the system's name servers.

use tokio::net::UdpSocket;

/// Length of a message's header (RFC 1035 §4.1.1).
const HEADER_OCTETS: usize = 12;
/// Type and class of a query for TXT records (RFC 1035 §3.2).
const TXT_IN: [u8; 4] = [0, 16, 0, 1];
/// The response code for a query that another server should answer.
const REFUSED: u8 = 5;

/// Answers the queries that arrive at a socket.
pub(super) async fn serve(socket: UdpSocket) {
    let mut query = [0; 512];
    while let Ok((octets, client)) = socket.recv_from(&mut query).await {
        if let Some(response) = respond(&query[..octets]) {
            // The client repeats a query that gets no answer.
            let _ = socket.send_to(&response, client).await;
        }
    }
}

/// Returns the TXT record of a name. All senders may use loopback, except the bank, whose mail is forged.
fn text_of(labels: &[&str]) -> Option<&'static str> {
    match labels {
        ["bank", "example"] => Some("v=spf1 -all"),
        [_, "example"] if !labels[0].starts_with('_') => Some("v=spf1 ip4:127.0.0.1 -all"),
        ["_dmarc", _, "example"] => Some("v=DMARC1; p=quarantine"),
        _ => None,
    }
}

/// Returns the response to a query (RFC 1035 §4.1), or `None` if the query is malformed.
fn respond(query: &[u8]) -> Option<Vec<u8>> {
    let name = query.get(HEADER_OCTETS..)?.to_ascii_lowercase();
    let mut labels = Vec::new();
    let mut at = 0;
    while let length @ 1.. = usize::from(*query.get(HEADER_OCTETS + at)?) {
        labels.push(std::str::from_utf8(name.get(at + 1..at + 1 + length)?).ok()?);
        at += 1 + length;
    }
    let question = query.get(HEADER_OCTETS..HEADER_OCTETS + at + 1 + TXT_IN.len())?;
    let text = text_of(&labels).filter(|_| question.ends_with(&TXT_IN));
    let code = if matches!(labels.last(), Some(&("example" | "test" | "localhost"))) { 0 } else { REFUSED };
    let mut response =
        vec![query[0], query[1], 0x85, 0x80 | code, 0, 1, 0, u8::from(text.is_some()), 0, 0, 0, 0];
    response.extend(question);
    if let Some(text) = text {
        let length = u8::try_from(text.len()).ok()?;
        // The record's name points to the question. It may be cached for 60 seconds.
        response.extend([0xc0, 12].into_iter().chain(TXT_IN).chain([0, 0, 0, 60, 0, length + 1, length]));
        response.extend(text.as_bytes());
    }
    Some(response)
}
