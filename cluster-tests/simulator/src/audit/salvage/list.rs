//! The list of losses that `sterna salvage` writes, and what each entry covers (`docs/operate/damage.md#salvage`).

use serde::Deserialize;

#[derive(Debug, Deserialize)]
pub(super) struct List {
    pub(super) losses: Vec<Loss>,
}

#[derive(Debug, Clone, Deserialize)]
pub(super) struct Loss {
    pub(super) kind: String,
    /// An address, or the name of a domain.
    pub(super) account: Option<String>,
    folder: Option<String>,
    /// Inclusive ranges.
    uids: Vec<(u64, u64)>,
    table: Option<String>,
    pub(super) text: String,
}

/// Something that the list can name.
#[derive(Debug, Clone, Default)]
pub(super) struct Subject {
    /// For the counts, such as `message`.
    pub(super) class: &'static str,
    /// The kinds of entries and the tables that can cover a change of it.
    pub(super) covers: &'static [&'static str],
    /// An address, or the name of a domain.
    pub(super) owner: String,
    /// The old and the new name of its folder.
    pub(super) folders: Vec<String>,
    pub(super) uid: Option<u64>,
    pub(super) queue_id: Option<String>,
}

/// How exactly the list names a difference, from the best to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cover {
    Narrow,
    /// An entry for a table, without an account.
    Table,
    /// `commits` or `unverified`.
    Everything,
}

impl Loss {
    pub(super) fn breadth(&self) -> Cover {
        match self.kind.as_str() {
            "commits" | "unverified" => Cover::Everything,
            "records" if self.account.is_none() => Cover::Table,
            _ => Cover::Narrow,
        }
    }

    fn covers(&self, subject: &Subject) -> bool {
        if self.breadth() == Cover::Everything {
            return true;
        }
        let domain = subject.owner.rsplit('@').next().unwrap_or_default();
        let is_in_range = |uid| self.uids.iter().any(|(first, last)| (*first..=*last).contains(&uid));
        subject.covers.contains(&self.table.as_deref().unwrap_or(&self.kind))
            && self.account.as_ref().is_none_or(|account| *account == subject.owner || account == domain)
            && (subject.folders.is_empty()
                || self.folder.as_ref().is_none_or(|it| subject.folders.contains(it)))
            && (self.uids.is_empty() || subject.uid.is_none_or(is_in_range))
            && (!self.kind.starts_with("queue_")
                || subject.queue_id.as_ref().is_some_and(|id| self.text.contains(id)))
    }
}

impl List {
    /// Lets the entries for an account or domain also cover the name that it had before.
    pub(super) fn add_former_name(&mut self, name: &str, former: &str) {
        let named = self.losses.iter().filter(|loss| loss.account.as_deref() == Some(name));
        let renamed: Vec<_> =
            named.map(|loss| Loss { account: Some(former.into()), ..loss.clone() }).collect();
        self.losses.extend(renamed);
    }

    /// Returns whether the salvage has taken this away because its withdrawal may be lost.
    pub(super) fn withdraws(&self, subject: &Subject) -> bool {
        let kinds = ["account_locked", "password_removed", "access_removed"];
        self.losses.iter().any(|loss| kinds.contains(&loss.kind.as_str()) && loss.covers(subject))
    }

    /// Returns the most exact cover of a difference.
    pub(super) fn cover(&self, subject: &Subject) -> Option<Cover> {
        self.losses.iter().filter(|loss| loss.covers(subject)).map(Loss::breadth).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_covers_only_what_it_names() {
        let list = r#"{"losses": [
            {"kind": "messages_lost", "account": "ann@one.example", "folder": "INBOX", "uids": [[3, 5]], "text": ""},
            {"kind": "records", "table": "MESSAGES", "account": "bob@one.example", "uids": [], "text": ""}
        ]}"#;
        let list: List = serde_json::from_str(list).unwrap();
        let is_covered = |covers, owner: &str, folder: &str, uid| {
            let folders = vec![folder.into()];
            list.cover(&Subject {
                covers,
                owner: owner.into(),
                folders,
                uid: Some(uid),
                ..Subject::default()
            })
            .is_some()
        };
        let lost = &["messages_lost", "MESSAGES"][..];
        assert!(
            is_covered(lost, "ann@one.example", "INBOX", 5) && is_covered(lost, "bob@one.example", "Junk", 9)
        );
        assert!(!is_covered(lost, "ann@one.example", "INBOX", 6));
        assert!(!is_covered(lost, "ann@one.example", "Junk", 5));
        assert!(!is_covered(lost, "cat@two.example", "INBOX", 5));
        assert!(!is_covered(&["messages_doubtful"], "ann@one.example", "INBOX", 5));
    }
}
