//! Reads all mail of the audited accounts by IMAP.

use std::collections::BTreeMap;

use anyhow::{Context, Result};

use crate::clients::imap::{Imap, Response, word_after};
use crate::installation::{Node, PASSWORD};
use crate::load::{ACCOUNTS, Company, number_in};

/// A message in a mailbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Held {
    pub(super) mailbox: String,
    pub(super) uid: u64,
    pub(super) is_flagged: bool,
    /// The message, or why it cannot be read. Empty if only the list was read.
    pub(super) text: Result<String, String>,
    /// `None` for mail that the server has written, such as a report.
    pub(super) number: Option<usize>,
}

/// The messages of each account.
pub(super) type Mail = BTreeMap<String, Vec<Held>>;

pub(super) async fn read_all(company: &Company, node: &Node, with_texts: bool) -> Result<Mail> {
    let it = &company.it;
    let newcomers = company.ledger().newcomers.clone();
    let mut mail = Mail::new();
    for account in ACCOUNTS.into_iter().chain(newcomers.keys().map(String::as_str)) {
        let may_be_lost =
            newcomers.get(account).is_some_and(|created| !it.history.borrow().is_firm(*created));
        let imap = match it.imap(node, account, PASSWORD).await {
            Err(error) if may_be_lost && error.to_string().contains("AUTHENTICATIONFAILED") => continue,
            imap => imap.with_context(|| format!("login of {account} at {}", node.name))?,
        };
        let mut all = Vec::new();
        for listed in imap.command(r#"LIST "" %"#).await? {
            let name = listed.line.rsplit(' ').next().filter(|_| listed.line.starts_with("* LIST"));
            let Some(name) = name.filter(|_| !listed.line.to_lowercase().contains("\\noselect")) else {
                continue;
            };
            imap.command(&format!("EXAMINE {name}")).await?;
            all.extend(read_mailbox(&imap, name.trim_matches('"'), with_texts).await?);
        }
        mail.insert(account.into(), all);
    }
    Ok(mail)
}

async fn read_mailbox(imap: &Imap, name: &str, with_texts: bool) -> Result<Vec<Held>> {
    let uid_of = |response: &Response| word_after(&response.line, "UID")?.parse::<u64>().ok();
    let mut texts = BTreeMap::new();
    if with_texts && let Ok(responses) = imap.command("UID FETCH 1:* BODY.PEEK[]").await {
        texts.extend(
            responses.into_iter().filter_map(|response| Some((uid_of(&response)?, response.literal))),
        );
    }
    let mut all = Vec::new();
    for response in imap.command("UID FETCH 1:* (FLAGS ENVELOPE)").await? {
        let Some(uid) = uid_of(&response).filter(|_| response.line.contains("ENVELOPE (")) else { continue };
        // If one body is missing, each is read alone.
        let text = match texts.remove(&uid) {
            None if with_texts => {
                let responses = imap.command(&format!("UID FETCH {uid} BODY.PEEK[]")).await;
                responses
                    .map(|all| all.into_iter().map(|it| it.literal).collect())
                    .map_err(|error| error.to_string())
            }
            text => Ok(text.unwrap_or_default()),
        };
        let number = response.line.split('"').nth(3).and_then(number_in);
        all.push(Held {
            mailbox: name.into(),
            uid,
            is_flagged: response.line.contains("\\Flagged"),
            text,
            number,
        });
    }
    Ok(all)
}

/// Describes the first difference between two readings. Texts count only if the second has them.
pub(super) fn difference(first: &Mail, second: &Mail) -> Option<String> {
    let describe =
        |held: &Held| format!("{} UID {} (m{})", held.mailbox, held.uid, held.number.unwrap_or(usize::MAX));
    for (account, mine) in first {
        let theirs = second.get(account).map_or(&[][..], Vec::as_slice);
        // The server may write a digest between the readings.
        let mut theirs = theirs.iter().filter(|held| held.number.is_some());
        for held in mine.iter().filter(|held| held.number.is_some()) {
            let other = theirs.next();
            let text =
                other.filter(|other| other.text == Ok(String::new())).map_or(&held.text, |other| &other.text);
            if other != Some(&Held { text: text.clone(), ..held.clone() }) {
                return Some(format!("{account}: {} against {:?}", describe(held), other.map(describe)));
            }
        }
        if let Some(other) = theirs.next() {
            return Some(format!("{account}: also {}", describe(other)));
        }
    }
    None
}
