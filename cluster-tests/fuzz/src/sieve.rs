//! Compiles and runs a Sieve script, and compares its memory with what the server reserves for it.

use sterna_gateway_sieve::{Answers, Facts, Folder, Question, SIEVE_MEMORY_OCTETS, Script, run};
use sterna_storage_types::Timestamp;

use crate::memory;

/// Put in front of each script, so that the fuzzer need not find it.
const REQUIRE: &str = r#"require ["body", "comparator-i;ascii-numeric", "copy", "date", "duplicate",
    "editheader", "encoded-character", "enotify", "envelope", "environment", "extlists", "extracttext",
    "fileinto", "foreverypart", "ihave", "imap4flags", "include", "index", "mailbox", "mime", "regex",
    "reject", "relational", "special-use", "subaddress", "vacation", "variables"];"#;
/// Maximum number of runs of one script.
const RUNS: usize = 12;

/// Takes a script and a message, separated by the first NUL.
pub fn compile_and_run(input: &[u8]) {
    let mut sections = input.splitn(2, |octet| *octet == 0);
    let text = format!("{REQUIRE}{}", String::from_utf8_lossy(sections.next().unwrap_or_default()));
    let Ok(script) = memory::bounded(Script::parse_octets(&text), || Script::parse(&text)) else { return };
    let facts = Facts {
        added_header: b"Received: by mx.example.org; Thu, 8 Jul 2027 09:30:00 +0200\r\n",
        message: sections.next().unwrap_or_default(),
        sender: "bob@example.net",
        recipient: "ann+detail@example.org",
        now: Timestamp::from_secs(1_800_000_000),
        is_junk: false,
        spam_percent: Some(40),
        virus_score: None,
        host: "mx.example.org",
        remote_ip: "192.0.2.1",
    };
    let (scripts, mut answers, mut reserved) = ([Ok(script.clone())], Answers::default(), 256 << 10);
    for _ in 0..RUNS {
        answers.memory_octets = Some(reserved);
        let Err(pending) = memory::bounded(reserved, || run(&scripts, &facts, &answers)) else { return };
        match pending.question {
            Question::Folders => {
                answers.folders =
                    Some(vec![Folder { name: "INBOX".into(), special_use: None, id: "F1".into() }]);
            }
            Question::Memory(octets) => {
                assert!(octets > reserved && octets <= SIEVE_MEMORY_OCTETS, "asks for {octets} octets");
                reserved = octets.max(4 * reserved).min(SIEVE_MEMORY_OCTETS);
            }
            Question::Script { is_global, name } => {
                answers.scripts.insert((is_global, name), Some(script.clone().into()));
            }
            Question::Duplicate(key) => {
                answers.duplicates.insert(key, false);
            }
            Question::Listed(query) => {
                answers.listed.insert(query, Some("bob@example.net".into()));
            }
        }
    }
}
