//! Lookups that need signed answers (DNSSEC). The name server validates the answers and sets the AD flag. The
//! flag itself is not authenticated, so the name server must be on this machine or in a trusted network.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use hickory_resolver::proto::op::{Message, Query, ResponseCode};
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use hickory_resolver::proto::serialize::binary::BinEncodable;
use sterna_storage_types::boxed;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::Resolver;
use super::records::{LookupError, dns_name, host_name};
use super::validated_cache::{CachedAnswer, ValidatedAnswer, time_to_live};
use crate::with_timeout;

/// Timeout for a DNSSEC-validated lookup at one name server.
const DNS_SECURE_TIMEOUT: Duration = Duration::from_secs(10);

impl ValidatedAnswer {
    /// Returns the hosts of MX records, in lower case and without the final dot.
    pub fn mail_hosts(&self) -> Vec<String> {
        let host = |data: &RData| match data {
            RData::MX(record) => Some(host_name(&record.exchange)),
            _ => None,
        };
        self.records.iter().filter_map(host).collect()
    }
}

#[boxed]
impl Resolver {
    /// Looks up records with their validation status, or returns a cached answer that has not expired.
    /// Queries the name servers in order until one answers.
    pub async fn validated(&self, name: &str, kind: RecordType) -> Result<ValidatedAnswer, LookupError> {
        let failed = || LookupError { name: name.to_owned() };
        let parsed = query_name(name).ok_or_else(failed)?;
        for server in self.servers.addresses().await {
            let asking = async {
                let (answer, octets) =
                    with_timeout(DNS_SECURE_TIMEOUT, ask(server, parsed.clone(), kind)).await?;
                let answer = read(&answer, kind)
                    .ok_or_else(|| io::Error::other(answer.metadata.response_code.to_str()));
                answer.map(|(answer, time_to_live)| CachedAnswer { answer, time_to_live, octets })
            };
            match self.validated_answers.get_or_ask((server, parsed.clone(), kind), asking).await {
                Ok(answer) => return Ok(answer),
                Err(error) => tracing::debug!(name, %kind, %server, %error, "DNS lookup failed"),
            }
        }
        Err(failed())
    }

    /// Works like [`Self::validated`], but discards any cached answer first.
    pub async fn validated_now(&self, name: &str, kind: RecordType) -> Result<ValidatedAnswer, LookupError> {
        if let Some(parsed) = query_name(name) {
            for server in self.servers.addresses().await {
                self.validated_answers.remove(&(server, parsed.clone(), kind));
            }
        }
        self.validated(name, kind).await
    }

    /// Returns whether the name servers validate DNSSEC. The test is a query for the root zone, which is
    /// signed.
    pub async fn validates(&self) -> Result<bool, LookupError> {
        Ok(self.validated_now(".", RecordType::SOA).await?.is_secure)
    }

    /// Returns whether all name servers are on this machine, so that nobody can change their AD flag on the way.
    pub async fn is_local(&self) -> bool {
        self.servers.addresses().await.iter().all(|server| server.ip().to_canonical().is_loopback())
    }
}

fn query_name(name: &str) -> Option<Name> {
    if name == "." { Some(Name::root()) } else { dns_name(name) }
}

/// Sends a query over TCP, because signed answers are long. Returns the answer and its length.
async fn ask(server: SocketAddr, name: Name, kind: RecordType) -> io::Result<(Message, u16)> {
    let mut question = Message::query();
    question.add_query(Query::query(name, kind));
    question.metadata.recursion_desired = true;
    // Setting AD in the query requests the AD flag in the answer (RFC 6840 §5.7).
    question.metadata.authentic_data = true;
    let octets = question.to_bytes().map_err(io::Error::other)?;
    let length = u16::try_from(octets.len()).map_err(io::Error::other)?;
    let mut socket = TcpStream::connect(server).await?;
    socket.write_all(&[&length.to_be_bytes()[..], &octets].concat()).await?;
    let length = socket.read_u16().await?;
    let mut answer = vec![0; length.into()];
    socket.read_exact(&mut answer).await?;
    let answer = Message::from_vec(&answer).map_err(io::Error::other)?;
    match answer.metadata.id == question.metadata.id {
        true => Ok((answer, length)),
        false => Err(io::ErrorKind::InvalidData.into()),
    }
}

/// Returns the answer and its time to live, or `None` for an error response. A failed validation also yields
/// `None`, because name servers report it as SERVFAIL.
fn read(answer: &Message, kind: RecordType) -> Option<(ValidatedAnswer, Duration)> {
    if !matches!(answer.metadata.response_code, ResponseCode::NoError | ResponseCode::NXDomain) {
        return None;
    }
    let found = || answer.answers.iter().filter(|record| record.record_type() == kind);
    let validated = ValidatedAnswer {
        is_secure: answer.metadata.authentic_data,
        records: found().map(|record| record.data.clone()).collect(),
        owner: found().next().map(|record| host_name(&record.name)).unwrap_or_default(),
    };
    let time_to_live = time_to_live(answer, !validated.records.is_empty());
    Some((validated, time_to_live))
}
