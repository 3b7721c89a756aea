//! Runs random scripts on random messages, here and in Dovecot's `sieve-test`, and compares the actions.
//! `dovecot_grammar.txt` describes the scripts and the messages.

use std::collections::{BTreeSet, HashMap};
use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::process::Command;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use sterna_require::{needs, require};

use super::*;

/// The user and group `nobody`. Dovecot refuses to run scripts as root.
const NOBODY: u32 = 65_534;

/// The alternatives of each rule.
struct Grammar<'t>(HashMap<&'t str, Vec<&'t str>>);

impl<'t> Grammar<'t> {
    fn parse(text: &'t str) -> Self {
        let mut rules: HashMap<_, Vec<_>> = HashMap::new();
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (name, alternatives) = line.split_once(" = ").expect("a rule");
            rules.entry(name).or_default().extend(alternatives.split('¦'));
        }
        Self(rules)
    }

    fn generate(&self, rule: &str, random: &mut StdRng) -> String {
        if rule == "id" {
            return random.random::<u32>().to_string();
        }
        let mut rest = *self.0.get(rule).and_then(|all| all.choose(random)).expect(rule);
        let mut text = String::new();
        while let Some((before, after)) = rest.split_once('«') {
            let (name, after) = after.split_once('»').expect("a closed name");
            text.push_str(before);
            text.push_str(&self.generate(name, random));
            rest = after;
        }
        (text + rest).replace('⏎', "\r\n")
    }
}

/// A folder in which `sieve-test` runs. The program only prints the actions.
struct Dovecot(tempfile::TempDir);

impl Dovecot {
    fn new() -> Self {
        let dovecot = Self(tempfile::tempdir().expect("a folder"));
        let folder = dovecot.0.path();
        let mut settings = format!(
            "ssl = no\nbase_dir = {0}/run\nstats_writer_socket_path =\nmail_location = maildir:{0}/mail\n\
             postmaster_address = postmaster@example.org\n\
             plugin {{\nsieve_extensions = +editheader\nsieve_max_redirects = {SIEVE_REDIRECTS}\n}}\n",
            folder.display()
        );
        if folder.metadata().expect("a folder").uid() == 0 {
            chown(folder, Some(NOBODY), Some(NOBODY)).expect("root may");
            settings.push_str(&format!("mail_uid = {NOBODY}\nmail_gid = {NOBODY}\n"));
        }
        dovecot.write("settings", &settings);
        dovecot
    }

    fn write(&self, name: &str, text: &str) {
        let file = self.0.path().join(name);
        fs::write(&file, text).expect("written");
        chown(file, Some(self.0.path().metadata().expect("a folder").uid()), None).expect("the owner");
    }

    /// Returns the actions, or the error of a script that is invalid or fails.
    fn actions(&self, case: &Case, script: &str) -> Result<BTreeSet<String>, String> {
        self.write("rules.sieve", script);
        self.write("message", &case.message);
        let mut command = Command::new("sieve-test");
        command.current_dir(&self.0).env("HOME", self.0.path()).env("USER", "ann").env("TZ", "UTC");
        command.args(["-c", "settings", "-C", "-f", case.sender, "-a", case.recipient]);
        let output = command.args(["rules.sieve", "message"]).output().expect("sieve-test starts");
        if !output.status.success() {
            return Err(String::from_utf8_lossy(&output.stderr).into_owned());
        }
        Ok(String::from_utf8_lossy(&output.stdout)
            .split("\n * ")
            .skip(1)
            .filter_map(printed_action)
            .collect())
    }
}

/// Reads one action in the output of `sieve-test`. Returns `None` for `discard`.
fn printed_action(text: &str) -> Option<String> {
    let all = |label: &'static str| text.lines().filter_map(move |line| Some(line.split_once(label)?.1));
    let after = |label| all(label).next();
    let value = |label| after(label).unwrap_or_default();
    Some(if let Some(folder) = after("store message in folder: ") {
        stored(folder, value("add IMAP flags: "))
    } else if let Some(address) = after("redirect message to: ") {
        format!("redirect {}", address.trim_matches(['<', '>']).to_lowercase())
    } else if let Some(reason) = after("reject message with reason: ") {
        format!("reject {reason}")
    } else if text.starts_with("send vacation") {
        format!("reply {} {}", value("seconds : "), value("subject : "))
    } else if text.starts_with("send notification") {
        let recipients = ["+ To: ", "+ Cc: "].map(|label| all(label).collect::<Vec<_>>());
        format!("notify {} {} {recipients:?}", value("importance   : "), value("subject      : "))
    } else {
        assert!(text.starts_with("discard"), "{text}");
        return None;
    })
}

fn stored(folder: &str, flags: &str) -> String {
    format!("file {folder} {:?}", flags.to_lowercase().split_whitespace().collect::<BTreeSet<_>>())
}

fn own_actions(case: &Case, script: &str) -> Result<BTreeSet<String>, String> {
    Script::parse(script).map_err(|error| error.to_string())?;
    let outcome = case.outcome(script).map_err(|error| format!("{error:?}"))?;
    let shown = outcome.actions.into_iter().map(|action| match action {
        Action::File(Filing { destination, flags, .. }) => match destination {
            Destination::Keep => stored("INBOX", &flags.join(" ")),
            Destination::Folder(name) | Destination::NewFolder(name) => stored(&name, &flags.join(" ")),
        },
        Action::Redirect { address, .. } => format!("redirect {}", address.to_lowercase()),
        Action::Reject { reason, .. } => format!("reject {reason}"),
        Action::Reply(one) => {
            format!("reply {} {}", one.seconds.unwrap_or(604_800), one.subject.unwrap_or_default())
        }
        Action::Notify(one) => {
            let subject = one.message.or(one.mailto.subject).unwrap_or_default();
            format!("notify {} {subject} {:?}", one.importance, [one.mailto.to, one.mailto.cc])
        }
    });
    Ok(shown.collect())
}

#[test]
#[ignore = "slow: .ci/test runs it"]
fn random_scripts_act_as_in_dovecot() {
    require!(needs::program("sieve-test"));
    let setting =
        |name, default| std::env::var(name).map_or(default, |text| text.parse::<u64>().expect(name));
    let first = setting("STERNA_SIEVE_SEED", 5321);
    let count = setting("STERNA_SIEVE_SCRIPTS", 200);
    let text = fs::read_to_string("src/tests/dovecot_grammar.txt").expect("the grammar");
    let grammar = Grammar::parse(&text);
    let dovecot = Dovecot::new();
    let mut failed_in_both = 0;
    let mut differences = Vec::new();
    for seed in first..first + count {
        let mut random = StdRng::seed_from_u64(seed);
        let script = grammar.generate("script", &mut random);
        let recipient = if random.random() { "ann@example.org" } else { "ann+news@example.org" };
        let case = Case { message: grammar.generate("message", &mut random), ..Case::new("").to(recipient) };
        let (own, theirs) = match (own_actions(&case, &script), dovecot.actions(&case, &script)) {
            (Err(_), Err(_)) => {
                failed_in_both += 1;
                continue;
            }
            (Ok(own), Ok(theirs)) if own == theirs => continue,
            (Ok(own), Ok(theirs)) => (Ok(&own - &theirs), Ok(&theirs - &own)),
            other => other,
        };
        differences.push(format!(
            "STERNA_SIEVE_SEED={seed} STERNA_SIEVE_SCRIPTS=1\nonly here: {own:?}\nonly in Dovecot: {theirs:?}\n\
             {script}\n{}",
            case.message
        ));
    }
    assert!(differences.is_empty(), "{} of {count} differ:\n{}", differences.len(), differences.join("\n"));
    assert!(failed_in_both <= count.div_ceil(4), "{failed_in_both} of {count} scripts compare no actions");
}
