//! A name server on loopback that serves arbitrary names and can fail lookups for some of them.

use std::collections::HashMap;
use std::net::SocketAddr;

use hickory_resolver::proto::op::{Message, ResponseCode};
use hickory_resolver::proto::rr::rdata::{A, AAAA, CNAME, MX, PTR, TXT};
use hickory_resolver::proto::rr::{Name, RData, Record, RecordType};
use sterna_storage_types::boxed;
use tokio::net::UdpSocket;

use super::{DnsConfig, Resolver};

/// A record type with its data. `Some((type, None))` makes lookups of that type fail, and `None` makes
/// lookups of any type fail.
type TestRecord = Option<(RecordType, Option<RData>)>;

/// The records, keyed by their lower-case name.
#[derive(Default)]
pub struct TestNames(HashMap<String, Vec<TestRecord>>);

#[boxed]
impl TestNames {
    /// Creates a resolver for names with one TXT record each.
    pub async fn with_texts(texts: &[(&str, &str)]) -> Resolver {
        let mut names = Self::default();
        texts.iter().for_each(|(name, text)| names.add(name, "TXT", text));
        names.resolver().await
    }

    /// Adds a record. The value `TIMEOUT` makes lookups of this type fail. The type `TIMEOUT` makes lookups
    /// of any type fail.
    pub fn add(&mut self, name: &str, kind: &str, value: &str) {
        if kind == "TXT" && value != "TIMEOUT" {
            return self.add_text(name, &[value]);
        }
        let domain = |text: &str| {
            let labels = text.split('.').filter(|label| !label.is_empty()).map(str::as_bytes);
            let mut name = Name::from_labels(labels).expect("a name");
            name.set_fqdn(true);
            name
        };
        let (kind, data): (RecordType, Box<dyn Fn() -> RData>) = match kind {
            "TIMEOUT" => return self.0.entry(name.to_ascii_lowercase()).or_default().push(None),
            "TXT" => (RecordType::TXT, Box::new(|| unreachable!("added above"))),
            "A" => (RecordType::A, Box::new(|| RData::A(A(value.parse().expect("an address"))))),
            "AAAA" => (RecordType::AAAA, Box::new(|| RData::AAAA(AAAA(value.parse().expect("an address"))))),
            "PTR" => (RecordType::PTR, Box::new(|| RData::PTR(PTR(domain(value))))),
            "CNAME" => (RecordType::CNAME, Box::new(|| RData::CNAME(CNAME(domain(value))))),
            "MX" => (RecordType::MX, Box::new(|| RData::MX(MX::new(10, domain(value))))),
            other => panic!("record type {other}"),
        };
        let data = (value != "TIMEOUT").then(data);
        self.0.entry(name.to_ascii_lowercase()).or_default().push(Some((kind, data)));
    }

    /// Adds a TXT record of several strings.
    pub fn add_text(&mut self, name: &str, strings: &[&str]) {
        let strings = strings.iter().flat_map(|text| text.as_bytes().chunks(255)).collect();
        let record = (RecordType::TXT, Some(RData::TXT(TXT::from_bytes(strings))));
        self.0.entry(name.to_ascii_lowercase()).or_default().push(Some(record));
    }

    /// Starts the server and returns a resolver that asks it.
    pub async fn resolver(self) -> Resolver {
        let address = self.start().await;
        let config = DnsConfig { servers: vec![address], timeout_ms: 10_000, ..DnsConfig::default() };
        Resolver::new(&config).expect("a resolver")
    }

    /// Starts the server and returns a resolver that also accepts mail hosts at loopback addresses.
    pub async fn resolver_with_loopback(self) -> Resolver {
        let servers = vec![self.start().await];
        let loopback = true;
        let config = DnsConfig { servers, loopback, timeout_ms: 10_000, ..DnsConfig::default() };
        Resolver::new(&config).expect("a resolver")
    }

    async fn start(self) -> SocketAddr {
        let socket = UdpSocket::bind("127.0.0.1:0").await.expect("loopback");
        let address = socket.local_addr().expect("bound");
        tokio::spawn(async move {
            let mut octets = [0; 4096];
            while let Ok((length, client)) = socket.recv_from(&mut octets).await {
                let Ok(query) = Message::from_vec(&octets[..length]) else { continue };
                let answer = self.answer(query).to_vec().expect("encodes");
                let _ = socket.send_to(&answer, client).await;
            }
        });
        address
    }

    fn answer(&self, query: Message) -> Message {
        let mut answer = query.into_response();
        let question = answer.queries[0].clone();
        let labels: Vec<_> = question.name().iter().map(String::from_utf8_lossy).collect();
        let mut name = labels.join(".").to_ascii_lowercase();
        let mut owner = question.name().clone();
        for _ in 0..5 {
            let Some(records) = self.0.get(&name) else {
                let is_known = !answer.answers.is_empty();
                answer.metadata.response_code =
                    if is_known { ResponseCode::NoError } else { ResponseCode::NXDomain };
                return answer;
            };
            let mut alias = None;
            for record in records {
                match record {
                    Some((kind, Some(data))) if *kind == question.query_type() => {
                        answer.add_answer(Record::from_rdata(owner.clone(), 60, data.clone()));
                    }
                    Some((RecordType::CNAME, Some(data))) => alias = Some(data.clone()),
                    Some((kind, None)) if *kind == question.query_type() => return failed(answer),
                    None if answer.answers.is_empty() => return failed(answer),
                    _ => {}
                }
            }
            let Some(RData::CNAME(target)) = &alias else { return answer };
            answer.add_answer(Record::from_rdata(owner, 60, RData::CNAME(target.clone())));
            owner = target.0.clone();
            name = owner.to_ascii().trim_end_matches('.').to_ascii_lowercase();
        }
        answer
    }
}

fn failed(mut answer: Message) -> Message {
    answer.metadata.response_code = ResponseCode::ServFail;
    answer
}
