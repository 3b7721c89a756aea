//! A name server (RFC 1035). Each name has the address of the remote mail server, and no other record.

use std::net::Ipv4Addr;

const HEADER_OCTETS: usize = 12;
const TYPE_A: [u8; 2] = [0, 1];

/// Returns the response to a query. Without an MX record, mail goes to the name's own address (RFC 5321 §5.1).
pub(crate) fn answer(query: &[u8], remote: Ipv4Addr) -> Option<Vec<u8>> {
    let mut end = HEADER_OCTETS;
    while *query.get(end)? != 0 {
        end += 1 + usize::from(query[end]);
    }
    let is_address = *query.get(end + 1..end + 3)? == TYPE_A;
    let mut response = query.get(..end + 5)?.to_vec();
    // A recursive response with one question and at most one answer.
    response[2..HEADER_OCTETS].copy_from_slice(&[0x81, 0x80, 0, 1, 0, is_address.into(), 0, 0, 0, 0]);
    if is_address {
        // The question's name, type A, class IN, a minute to live, four octets.
        response.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4]);
        response.extend(remote.octets());
    }
    Some(response)
}
