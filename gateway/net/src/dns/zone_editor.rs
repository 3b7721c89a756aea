//! Reads and changes the records of a mail domain at the primary name server of its zone (RFC 2136).

use hickory_resolver::proto::op::{Message, OpCode, Query, ResponseCode, UpdateMessage as _};
use hickory_resolver::proto::rr::rdata::TXT;
use hickory_resolver::proto::rr::{DNSClass, Name, RData, Record, RecordType};
use sterna_storage_types::boxed;

use super::records::{dns_name, host_name};
use super::update::{DnsUpdater, UpdateError};

/// Longest string in a TXT record (RFC 1035 §3.3.14).
const STRING_OCTETS: usize = 255;

/// The types of records that can be changed. SOA, NS and address records cannot be changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordKind {
    /// An MX record.
    Exchange,
    /// A TXT record.
    Text,
    /// An SRV record.
    Service,
    /// A CNAME record.
    Alias,
}

impl RecordKind {
    /// Parses a record type as it is written in a zone file, such as `MX`.
    pub fn named(name: &str) -> Option<Self> {
        let all = [Self::Exchange, Self::Text, Self::Service, Self::Alias];
        all.into_iter().find(|kind| kind.record_type().to_string() == name)
    }

    fn record_type(self) -> RecordType {
        match self {
            Self::Exchange => RecordType::MX,
            Self::Text => RecordType::TXT,
            Self::Service => RecordType::SRV,
            Self::Alias => RecordType::CNAME,
        }
    }

    fn parse(self, value: &str) -> Result<RData, UpdateError> {
        match self {
            Self::Text => Ok(RData::TXT(TXT::from_bytes(value.as_bytes().chunks(STRING_OCTETS).collect()))),
            _ => RData::try_from_str(self.record_type(), value)
                .map_err(|error| UpdateError::Record(format!("{value}: {error}"))),
        }
    }
}

/// The content of a zone for one name and record type.
#[derive(Debug)]
pub enum ZoneContent {
    /// The records of this name and type. The set may be empty.
    Records(PublishedSet),
    /// The name belongs to another zone.
    OtherZone,
    /// The name is a CNAME, so it cannot have other records. The value is the CNAME's target.
    AliasOf(String),
    /// The name has other records, so it cannot be a CNAME.
    OtherRecords,
}

/// The records of one name and type.
#[derive(Debug)]
pub struct PublishedSet {
    name: Name,
    kind: RecordKind,
    records: Vec<Record>,
}

impl PublishedSet {
    /// Returns the values as in a zone file: names in lower case, text without quotes.
    pub fn values(&self) -> Vec<String> {
        self.records.iter().map(value).collect()
    }

    /// Returns the prerequisites for an update (RFC 2136 §2.4). The prerequisites assert that this record set
    /// has not changed since it was read.
    fn prerequisites(&self) -> Vec<Record> {
        let absent = |kind| condition(&self.name, DNSClass::NONE, kind);
        match (self.records.is_empty(), self.kind) {
            (true, RecordKind::Alias) => vec![absent(RecordType::ANY)],
            // Also require that the name has no CNAME. If a CNAME had been added after the read, the server
            // would ignore the new records but report success (RFC 2136 §3.4.2.2).
            (true, kind) => vec![absent(kind.record_type()), absent(RecordType::CNAME)],
            (false, _) => self.records.iter().map(|record| without_ttl(record, DNSClass::IN)).collect(),
        }
    }
}

/// A change of the records of one name and type.
#[derive(Debug)]
pub struct SetChange {
    /// The records before the change.
    pub published: PublishedSet,
    /// Values to delete, from [`PublishedSet::values`].
    pub delete: Vec<String>,
    /// Values to add.
    pub add: Vec<String>,
    /// Time to live for the added records if the set is new. An existing set keeps its TTL, because all
    /// records of a set must have the same TTL.
    pub ttl_seconds: u32,
}

/// Reads and changes one zone.
pub struct ZoneEditor {
    updater: DnsUpdater,
    zone: Name,
}

#[boxed]
impl ZoneEditor {
    /// Asks the server for the zone that contains the domain.
    pub async fn open(updater: DnsUpdater, domain: &str) -> Result<Self, UpdateError> {
        let zone = updater.zone(&parse_name(domain)?).await?;
        Ok(Self { updater, zone })
    }

    /// Reads the records that the zone itself contains, ignoring answers synthesized from wildcards. The
    /// check for wildcards sends an update message, so even a read fails if the TSIG key is not permitted to
    /// update the zone.
    pub async fn read(&self, name: &str, kind: RecordKind) -> Result<ZoneContent, UpdateError> {
        let name = parse_name(name)?;
        if !self.zone.zone_of(&name) {
            return Ok(ZoneContent::OtherZone);
        }
        let answer = self.updater.query(&name, kind.record_type()).await?;
        let of_type = |kind: RecordType| -> Vec<Record> {
            let own =
                answer.answers.iter().filter(|record| record.name == name && record.record_type() == kind);
            own.cloned().collect()
        };
        let records = of_type(kind.record_type());
        let aliases = of_type(RecordType::CNAME);
        // The same server may also be authoritative for a child zone that contains the name.
        let is_below =
            aliases.is_empty() && self.updater.zone(&name).await.is_ok_and(|zone| zone != self.zone);
        if !answer.metadata.authoritative || is_below {
            return Ok(ZoneContent::OtherZone);
        }
        if !self.is_in_use(&name).await? {
            return Ok(ZoneContent::Records(PublishedSet { name, kind, records: Vec::new() }));
        }
        Ok(match (kind == RecordKind::Alias, aliases.first()) {
            (true, None) => ZoneContent::OtherRecords,
            (false, Some(alias)) => ZoneContent::AliasOf(value(alias)),
            _ => ZoneContent::Records(PublishedSet { name, kind, records }),
        })
    }

    /// Applies all changes atomically. Fails with `Outdated` if one of the sets has changed since it was
    /// read.
    pub async fn apply(&self, changes: &[SetChange]) -> Result<(), UpdateError> {
        let mut update = self.empty_update();
        for SetChange { published, delete, add, ttl_seconds } in changes {
            update.add_pre_requisites(published.prerequisites());
            let deleted = published.records.iter().filter(|record| delete.contains(&value(record)));
            update.add_updates(deleted.map(|record| without_ttl(record, DNSClass::NONE)));
            let ttl = published.records.first().map_or(*ttl_seconds, |record| record.ttl);
            for value in add {
                update.add_update(Record::from_rdata(
                    published.name.clone(),
                    ttl,
                    published.kind.parse(value)?,
                ));
            }
        }
        match self.send(update).await {
            Err(UpdateError::Refused {
                code: ResponseCode::NXRRSet | ResponseCode::YXRRSet | ResponseCode::YXDomain,
                ..
            }) => Err(UpdateError::Outdated),
            outcome => outcome,
        }
    }

    /// Returns whether the name exists in the zone. An ordinary query cannot show this, because the server
    /// could answer it from a wildcard. Wildcards do not apply to updates, so this function sends an update
    /// that changes nothing and has the prerequisite "name is in use" (RFC 2136 §1.1.3, §2.4.4).
    async fn is_in_use(&self, name: &Name) -> Result<bool, UpdateError> {
        let mut update = self.empty_update();
        update.add_pre_requisite(condition(name, DNSClass::ANY, RecordType::ANY));
        match self.send(update).await {
            Err(UpdateError::Refused { code: ResponseCode::NXDomain, .. }) => Ok(false),
            outcome => outcome.map(|()| true),
        }
    }

    fn empty_update(&self) -> Message {
        let mut update = Message::query();
        update.metadata.op_code = OpCode::Update;
        update.metadata.recursion_desired = false;
        update.add_zone(Query::query(self.zone.clone(), RecordType::SOA));
        update
    }

    async fn send(&self, update: Message) -> Result<(), UpdateError> {
        self.updater.update(update, &self.zone.to_ascii()).await
    }
}

fn parse_name(name: &str) -> Result<Name, UpdateError> {
    dns_name(name).ok_or_else(|| UpdateError::Record(format!("{name} is not a valid DNS name")))
}

fn condition(name: &Name, class: DNSClass, kind: RecordType) -> Record {
    let mut record = Record::update0(name.clone(), 0, kind);
    record.dns_class = class;
    record.into_record_of_rdata()
}

fn without_ttl(record: &Record, class: DNSClass) -> Record {
    let mut record = record.clone();
    (record.ttl, record.dns_class) = (0, class);
    record
}

fn value(record: &Record) -> String {
    match &record.data {
        RData::TXT(text) => String::from_utf8_lossy(&text.txt_data.concat()).into_owned(),
        RData::MX(mx) => format!("{} {}.", mx.preference, host_name(&mx.exchange)),
        RData::SRV(srv) => {
            format!("{} {} {} {}.", srv.priority, srv.weight, srv.port, host_name(&srv.target))
        }
        RData::CNAME(target) => format!("{}.", host_name(&target.0)),
        other => other.to_string(),
    }
}
