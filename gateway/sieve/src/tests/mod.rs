//! Runs whole scripts on messages.

mod actions;
mod address_lists;
mod bodies;
mod chains;
mod dovecot;
mod keys;
mod memory;
mod mime_parts;
mod rfc_5228;
mod rfc_5230;
mod scripts;

use std::sync::Arc;

use sterna_storage_types::Timestamp;

use super::*;

/// Why a script did not finish.
#[derive(Debug)]
enum Interruption {
    Failed(ScriptError),
    Asks(Question),
}

/// Runs scripts on one message.
struct Case {
    message: String,
    sender: &'static str,
    recipient: &'static str,
    now: i64,
    answers: Answers,
}

impl Case {
    fn new(header: &str) -> Self {
        let folders = ["INBOX", "Lists/Dev", "Spam", "Night", "Trips/Öl", "M", "A", "B", "T", "Bulk"];
        let folder = |name: &str| Folder { name: name.into(), special_use: None, id: String::new() };
        let junk = Folder { name: "Junk".into(), special_use: Some("\\Junk".into()), id: "F1-9".into() };
        Self {
            message: format!("{header}\r\n\r\nHello\r\n"),
            sender: "bob@example.net",
            recipient: "ann@example.org",
            now: 1_800_000_000,
            answers: Answers {
                folders: Some(folders.into_iter().map(folder).chain([junk]).collect()),
                ..Answers::default()
            },
        }
    }

    fn folders(&mut self) -> &mut Vec<Folder> {
        self.answers.folders.get_or_insert_default()
    }

    fn to(self, recipient: &'static str) -> Self {
        Self { recipient, ..self }
    }

    fn with_script(mut self, name: &str, text: &str) -> Self {
        let script = Script::parse(text).expect("valid");
        self.answers.scripts.insert((false, name.into()), Some(Arc::new(script)));
        self
    }

    fn outcome(&self, script: &str) -> Result<Outcome, Interruption> {
        let script = Script::parse(script).unwrap_or_else(|error| panic!("{error}\n{script}"));
        let mut chain = self.chain(&[Ok(script)]).map_err(|pending| Interruption::Asks(pending.question))?;
        match chain.results.remove(0) {
            ScriptResult::Failed(error) => Err(Interruption::Failed(error)),
            _ => Ok(chain.outcome),
        }
    }

    fn chain(&self, scripts: &[Result<Script, ScriptError>]) -> Result<ChainOutcome, PendingQuestion> {
        let facts = Facts {
            added_header: b"",
            message: self.message.as_bytes(),
            sender: self.sender,
            recipient: self.recipient,
            now: Timestamp::from_secs(self.now),
            is_junk: false,
            spam_percent: Some(40),
            virus_score: None,
            host: "mx.example.org",
            remote_ip: "192.0.2.1",
        };
        run(scripts, &facts, &self.answers)
    }

    /// Returns the actions in short form, such as `file Spam \Seen`.
    fn run(&self, script: &str) -> String {
        let outcome = match self.outcome(script) {
            Ok(outcome) => outcome,
            Err(Interruption::Failed(error)) => return format!("error in {error}"),
            Err(Interruption::Asks(question)) => return format!("asks {question:?}"),
        };
        Self::shown(&outcome)
    }

    fn shown(outcome: &Outcome) -> String {
        let shown = outcome.actions.iter().map(|action| match action {
            Action::File(Filing { destination, flags, .. }) => {
                let place = match destination {
                    Destination::Keep => "keep".to_owned(),
                    Destination::Folder(name) => format!("file {name}"),
                    Destination::NewFolder(name) => format!("create {name}"),
                };
                [place].into_iter().chain(flags.clone()).collect::<Vec<_>>().join(" ")
            }
            Action::Redirect { address, .. } => format!("redirect {address}"),
            Action::Reject { reason, .. } => format!("reject {reason}"),
            Action::Reply(reply) => format!("reply {}", reply.text),
            Action::Notify(one) => format!("notify mailto:{}", one.mailto.to.join(",")),
        });
        shown.collect::<Vec<_>>().join(", ")
    }
}

#[test]
fn folders_are_read_only_when_needed() {
    let script = r#"require "fileinto"; if exists "list-id" { fileinto "Bulk"; }"#;
    let unanswered = |header| Case { answers: Answers::default(), ..Case::new(header) }.run(script);
    assert_eq!(unanswered("Subject: x"), "keep");
    assert_eq!(unanswered("List-Id: x"), "asks Folders");
}
