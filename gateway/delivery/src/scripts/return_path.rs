//! Return paths of forwarded mail (SRS, the Sender Rewriting Scheme). With such a path, the next server
//! checks SPF for the forwarding domain. A DSN that is sent to the path goes to the original sender.
//!
//! `SRS0=HASH=DAY=example.net=bob@forwarder.example` stands for `bob@example.net`. If the sender is already
//! an SRS address of another forwarder, the new path is an `SRS1` address. That address contains the first
//! forwarder's domain. It also contains the local part that the first forwarder created, without the `SRS0`
//! prefix. Only addresses with a valid hash are accepted. An `SRS0` address expires after
//! `RETURN_PATH_DAYS` days; an `SRS1` address does not expire.
//!
//! Many servers refuse local parts over 64 octets. If an SRS local part would be longer, `SRS2=TOKEN` is used
//! in its place, and the original sender's address is stored under that token.

use std::time::Duration;

use sterna_gateway_smtp::codec::{MailDomain, SmtpAddress};
use sterna_storage_directory::Directory;
use sterna_storage_kv::{Database, idempotency};
use sterna_storage_types::{DomainName, OperationId, Result, Secret, Timestamp, boxed};

use crate::deliver::envelope::Envelope;

/// Number of days for which DSNs about forwarded mail are accepted.
const RETURN_PATH_DAYS: i64 = 30;

/// Maximum length of a local part (RFC 5321 §4.5.3.1.1).
const LOCAL_PART_OCTETS: usize = 64;
const SECONDS_PER_DAY: i64 = 86_400;
/// The day in an SRS address is counted modulo this number, so that it fits into two base32 characters.
const DAYS: i64 = 1024;
const BASE32: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";

/// Creates and reads return paths.
pub struct ReturnPaths<'a> {
    /// The secret that all nodes share.
    pub secret: &'a Secret<Vec<u8>>,
    /// Time of arrival, by the wall clock.
    pub now: Timestamp,
}

/// A return path.
#[derive(Debug, PartialEq, Eq)]
pub enum ReturnPath {
    /// An address that contains the sender.
    Complete(SmtpAddress),
    /// An address with a token. The caller must store the sender under the `OperationId`, and keep that
    /// record for `RETURN_PATH_DAYS` days.
    Stored(SmtpAddress, OperationId),
}

/// Gives a message an SRS return path in this installation's domain, if the message comes from another system
/// and is being forwarded. Does nothing if `envelope.return_path` is already set. The path is valid for
/// `RETURN_PATH_DAYS` from `now`, a time of the wall clock.
#[boxed]
pub async fn rewrite(
    directory: &Directory,
    database: &Database,
    envelope: &mut Envelope,
    now: Timestamp,
) -> Result<()> {
    let is_forwarded = envelope.forwards.iter().any(|forward| !forward.recipients.is_empty());
    let Some(sender) = envelope.sender.as_ref().filter(|_| is_forwarded) else { return Ok(()) };
    if envelope.origin.account.is_some() || envelope.return_path.is_some() {
        return Ok(());
    }
    if let MailDomain::Name(name) = sender.domain()
        && directory.domain(name).await?.is_some()
    {
        return Ok(());
    }
    let Some(domain) = directory.domain_by_id(envelope.body_domain).await? else { return Ok(()) };
    let secret = directory.mail_secret().await?;
    let paths = ReturnPaths { secret: &secret, now };
    envelope.return_path = match paths.forward(sender, &domain.name) {
        None => None,
        Some(ReturnPath::Complete(path)) => Some(path),
        Some(ReturnPath::Stored(path, id)) => {
            store_sender(database, id, sender.to_string()).await?;
            Some(path)
        }
    };
    Ok(())
}

async fn store_sender(database: &Database, id: OperationId, sender: String) -> Result<()> {
    let kept = Duration::from_secs(RETURN_PATH_DAYS as u64 * 86_400);
    let stored = database.run(async |tx| {
        idempotency::load_result::<String>(tx, id).await?;
        let until = tx.now().await?.plus(kept);
        idempotency::store_result(tx, id, until, &sender)
    });
    stored.await
}

/// Returns the id under which the sender for `SRS2=TOKEN` is stored, or `None` for any other local part. The
/// literal `b"return path"` is part of stored ids, so it must not change.
pub fn stored_sender(local_part: &str) -> Option<OperationId> {
    let (mark, token) = local_part.split_once('=')?;
    let token = token.to_ascii_lowercase();
    mark.eq_ignore_ascii_case("srs2").then(|| OperationId::derived(&[b"return path", token.as_bytes()]))
}

/// Returns whether a local part begins with `SRS0=`, `SRS1=` or `SRS2=`, ignoring case.
pub fn is_marked(local_part: &str) -> bool {
    local_part
        .get(..5)
        .is_some_and(|start| ["srs0=", "srs1=", "srs2="].iter().any(|mark| mark.eq_ignore_ascii_case(start)))
}

impl<'a> ReturnPaths<'a> {
    /// Uses the current time.
    pub fn of_today(secret: &'a Secret<Vec<u8>>) -> Self {
        Self { secret, now: Timestamp::now() }
    }

    /// Returns the address that stands for `sender` in `domain`, or `None` for a sender without a domain
    /// name.
    pub fn forward(&self, sender: &SmtpAddress, domain: &DomainName) -> Option<ReturnPath> {
        let MailDomain::Name(host) = sender.domain() else { return None };
        let local = sender.local_part();
        let (mark, rest) = match local.get(..5).map(str::to_ascii_lowercase).as_deref() {
            Some("srs0=") => ("SRS1", format!("{host}={}", &local[4..])),
            // The new address still names the forwarder that made the first SRS address.
            Some("srs1=") => ("SRS1", local[5..].split_once('=')?.1.to_owned()),
            _ => ("SRS0", format!("{}={host}={local}", day_text(self.day()))),
        };
        let local = format!("{mark}={}={rest}", self.hash(&rest, 6));
        let address = |local: &str| SmtpAddress::new(local, MailDomain::Name(domain.clone())).ok();
        if local.len() <= LOCAL_PART_OCTETS {
            return address(&local).map(ReturnPath::Complete);
        }
        let local = format!("SRS2={}", self.hash(&rest, 26));
        Some(ReturnPath::Stored(address(&local)?, stored_sender(&local)?))
    }

    /// Returns the sender that a local part stands for, or `None` if the hash is wrong or the path has
    /// expired.
    pub fn original(&self, local_part: &str) -> Option<SmtpAddress> {
        let (hash, rest) = local_part.get(5..).filter(|_| is_marked(local_part))?.split_once('=')?;
        if !self.hash(rest, 6).eq_ignore_ascii_case(hash) {
            return None;
        }
        if local_part.as_bytes()[3] == b'1' {
            let (host, rest) = rest.split_once('=')?;
            return address(&format!("SRS0{rest}"), host);
        }
        let (day, sender) = rest.split_once('=')?;
        let (host, local) = sender.split_once('=')?;
        let age = (self.day() - day_number(day)?).rem_euclid(DAYS);
        address(local, host).filter(|_| age <= RETURN_PATH_DAYS)
    }

    fn day(&self) -> i64 {
        self.now.as_secs().div_euclid(SECONDS_PER_DAY).rem_euclid(DAYS)
    }

    /// Returns a keyed hash with five bits per letter. It ignores case, because some servers change the case
    /// of local parts.
    fn hash(&self, text: &str, letters: usize) -> String {
        let key = blake3::derive_key("sterna return path of forwarded mail", self.secret.expose());
        let hash = blake3::keyed_hash(&key, text.to_ascii_lowercase().as_bytes());
        hash.as_bytes()[..letters].iter().map(|octet| char::from(BASE32[usize::from(octet % 32)])).collect()
    }
}

fn address(local: &str, host: &str) -> Option<SmtpAddress> {
    SmtpAddress::new(local, MailDomain::Name(host.parse().ok()?)).ok()
}

fn day_text(day: i64) -> String {
    [day / 32, day % 32].iter().map(|digit| char::from(BASE32[*digit as usize])).collect()
}

fn day_number(text: &str) -> Option<i64> {
    let digit = |octet: u8| BASE32.iter().position(|known| known.eq_ignore_ascii_case(&octet));
    match text.as_bytes() {
        [high, low] => Some((digit(*high)? * 32 + digit(*low)?) as i64),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_day(secret: &Secret<Vec<u8>>, day: i64) -> ReturnPaths<'_> {
        ReturnPaths { secret, now: Timestamp::from_secs(day * SECONDS_PER_DAY) }
    }

    fn complete(paths: &ReturnPaths<'_>, sender: &SmtpAddress, home: &DomainName) -> SmtpAddress {
        match paths.forward(sender, home) {
            Some(ReturnPath::Complete(path)) => path,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn return_path_leads_back_to_sender() {
        let secret = Secret::new(vec![7; 32]);
        let paths = at_day(&secret, 20_000);
        let bob = "Bob@example.net".parse().expect("valid");
        let home = "example.org".parse().expect("valid");
        let path = complete(&paths, &bob, &home);
        let local = path.local_part();
        assert!(local.starts_with("SRS0=") && local.ends_with("=example.net=Bob"), "{local}");
        let original =
            |paths: &ReturnPaths<'_>, local: &str| paths.original(local).map(|found| found.to_string());
        assert_eq!(original(&paths, local).as_deref(), Some("Bob@example.net"));
        assert_eq!(original(&paths, &local.to_lowercase()).as_deref(), Some("bob@example.net"));
        assert_eq!(original(&paths, &local.replace("example.net", "example.com")), None);
        assert_eq!(original(&at_day(&secret, 20_000 + RETURN_PATH_DAYS + 1), local), None);
        assert_eq!(original(&at_day(&Secret::new(vec![8; 32]), 20_000), local), None);
        let long = format!("{}@example.net", "x".repeat(60)).parse().expect("valid");
        let Some(ReturnPath::Stored(token, id)) = paths.forward(&long, &home) else {
            panic!("must be stored")
        };
        assert!(is_marked(token.local_part()) && token.local_part().len() < LOCAL_PART_OCTETS, "{token}");
        assert_eq!(stored_sender(&token.local_part().to_lowercase()), Some(id));
    }

    #[test]
    fn second_forwarder_names_the_first() {
        let secret = Secret::new(vec![7; 32]);
        let paths = at_day(&secret, 20_000);
        let home = "b.example".parse().expect("valid");
        let first: SmtpAddress = "SRS0=abcd=ef=x.example=ann@a.example".parse().expect("valid");
        let second = complete(&paths, &first, &home);
        assert!(second.local_part().starts_with("SRS1="), "{second}");
        assert_eq!(paths.original(second.local_part()).map(|one| one.to_string()), Some(first.to_string()));
        let third = complete(&paths, &second, &home);
        assert_eq!(paths.original(third.local_part()).map(|one| one.to_string()), Some(first.to_string()));
    }
}
