//! Compares a salvaged server with what it had before the damage.

use super::census::{Census, Folder, Letter, subject};
use super::list::Subject;
use crate::load::{Edit, Ledger};

/// The end of the message that is sent to the salvaged server.
pub(super) const NEW_MAIL: &str = "Sent after the salvage.\r\n";
const LOST: &[&str] = &["messages_lost", "MESSAGES"];
const DOUBTFUL: &[&str] = &["messages_doubtful"];
const FOLDER: &[&str] = &["folder_rebuilt", "MAILBOXES"];
/// A queue entry that returns is delivered again.
const DELIVERED_AGAIN: &[&str] = &["QUEUE_ENTRIES"];

/// The rule, and the evidence.
pub(super) type Breach = (&'static str, String);

/// What the list must cover, each with a description.
pub(super) type Differences = Vec<(Subject, String)>;

pub(super) fn compare(before: &Census, after: &Census, ledger: &Ledger) -> Result<Differences, Breach> {
    if let Some(revocation) = before.revocations.difference(&after.revocations).next() {
        return Err(("I13: a salvage undoes a revocation", revocation.clone()));
    }
    let mut differences = Differences::new();
    let added = after.facts.iter().filter(|(name, _)| !before.facts.contains_key(*name));
    for (name, (subject, _)) in before.facts.iter().chain(added) {
        let [old, new] = [before, after].map(|census| census.facts.get(name).map(|(_, value)| value));
        if old != new {
            let [old, new] = [old, new].map(|value| value.map_or("absent", String::as_str));
            differences.push((subject.clone(), format!("{name} was {old:.200}, and is {new:.200}")));
        }
    }
    for (account, folders) in &before.folders {
        let present = after.folders.get(account).map_or(&[][..], Vec::as_slice);
        for old in folders {
            let namesake = present.iter().find(|new| new.name == old.name);
            let new = present.iter().find(|new| new.id == old.id).or(namesake);
            let pair = Pair { account, old, new, ledger };
            pair.compare(&mut differences)?;
            // A client knows a folder by its name and UIDVALIDITY.
            for new in new.into_iter().chain(namesake).filter(|new| new.uid_validity == old.uid_validity) {
                pair.check_numbers(new)?;
            }
        }
        for new in
            present.iter().filter(|new| folders.iter().all(|old| old.id != new.id && old.name != new.name))
        {
            let subject = Subject { folders: vec![new.name.clone()], ..subject("folder", FOLDER, account) };
            differences.push((subject, format!("{account} has the new folder {}", new.name)));
        }
    }
    for (account, folders) in &after.folders {
        let letters = || folders.iter().flat_map(|folder| folder.letters.values());
        if letters().filter(|letter| letter.text.ends_with(NEW_MAIL)).count() != 1 {
            return Err(("I14: a salvaged server does not serve new mail", format!("to {account}")));
        }
        let is_stray = |number: &usize| !ledger.messages[*number].destinations.contains(account);
        if let Some(number) = letters().filter_map(Letter::number).find(is_stray) {
            return Err(("I3: mail reaches another account", format!("m{number} is in {account}")));
        }
    }
    Ok(differences)
}

/// A folder before the damage, and what has become of it.
struct Pair<'a> {
    account: &'a str,
    old: &'a Folder,
    new: Option<&'a Folder>,
    ledger: &'a Ledger,
}

impl Pair<'_> {
    fn place(&self, uid: u64) -> String {
        format!("UID {uid} in {} of {}", self.old.name, self.account)
    }

    fn compare(&self, differences: &mut Differences) -> Result<(), Breach> {
        let Self { account, old, new, .. } = *self;
        let folders: Vec<_> = [old].into_iter().chain(new).map(|folder| folder.name.clone()).collect();
        let mut add = |class, covers, uid: Option<u64>, change: &str| {
            let place = uid.map_or(format!("{} of {account}", old.name), |uid| self.place(uid));
            let subject = Subject { folders: folders.clone(), uid, ..subject(class, covers, account) };
            differences.push((subject, format!("{place} {change}")));
        };
        match new {
            None => add("folder", &["MAILBOXES", "MESSAGES"], None, "is gone"),
            Some(new) if (&new.name, new.uid_validity) != (&old.name, old.uid_validity) => {
                add(
                    "folder",
                    FOLDER,
                    None,
                    &format!("is {} with UIDVALIDITY {}", new.name, new.uid_validity),
                );
            }
            Some(_) => {}
        }
        for (&uid, was) in &old.letters {
            let found = new.and_then(|new| new.letters.get(&uid)).filter(|is| !is.text.ends_with(NEW_MAIL));
            let Some(is) = found else {
                add("message", LOST, Some(uid), "is gone");
                continue;
            };
            if !is_same_message(was, is) {
                return Err(("I1: a message has changed", self.place(uid)));
            }
            if is.text != was.text {
                add("header of a message", &["headers_lost"], Some(uid), "has lost lines of its header");
            }
            if is.state != was.state {
                add(
                    "state of a message",
                    DOUBTFUL,
                    Some(uid),
                    &format!("had {}, and has {}", was.state, is.state),
                );
            }
        }
        let added = new.iter().flat_map(|new| &new.letters).filter(|(uid, _)| !old.letters.contains_key(uid));
        for (&uid, letter) in added {
            let Some(number) = letter.number() else { continue };
            if !letter.text.ends_with(&self.ledger.messages[number].body()) {
                return Err(("I1: a message has changed", self.place(uid)));
            }
            let covers = if uid < old.uid_next { DOUBTFUL } else { DELIVERED_AGAIN };
            add("surplus message", covers, Some(uid), &format!("appears with m{number}"));
        }
        Ok(())
    }

    /// Checks a folder that has the old UIDVALIDITY.
    fn check_numbers(&self, new: &Folder) -> Result<(), Breach> {
        let old = self.old;
        let counters = format!(
            "{} of {} had UIDNEXT {} and HIGHESTMODSEQ {}, and has {} and {}",
            old.name, self.account, old.uid_next, old.highest_modseq, new.uid_next, new.highest_modseq
        );
        if new.uid_next < old.uid_next {
            return Err(("I2: UIDs descend", counters));
        }
        if new.highest_modseq < old.highest_modseq {
            return Err(("I2: MODSEQs descend", counters));
        }
        for (&uid, is) in &new.letters {
            let was = old.letters.get(&uid);
            let was_removed = || {
                let edit = is.number().and_then(|number| self.ledger.messages[number].edit.as_ref());
                matches!(edit, Some((Edit::Expunge | Edit::Move | Edit::Recall, ..)))
            };
            if uid < old.uid_next && !was.map_or_else(was_removed, |was| is_same_message(was, is)) {
                return Err(("I2: a UID is used again", format!("{}; {counters}", self.place(uid))));
            }
            // An old flag keeps its MODSEQ, so the server must send it to a client that has seen a later one.
            let is_hidden = was.is_none_or(|was| was.state != is.state) && !new.changed.contains(&uid);
            if is_hidden || uid >= old.uid_next && is.modseq <= old.highest_modseq {
                let evidence =
                    format!("{} has changed, with MODSEQ {}; {counters}", self.place(uid), is.modseq);
                return Err(("I2: a MODSEQ is used again", evidence));
            }
        }
        Ok(())
    }
}

/// Allows for the loss of the lines that the delivery has put in front.
fn is_same_message(was: &Letter, is: &Letter) -> bool {
    was.text.ends_with(&is.text) && is.text.contains("Subject: ") && is.number() == was.number()
}
