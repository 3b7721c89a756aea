//! Runs translated rules on messages, and computes the rights on public folders.

use sterna_gateway_sieve::{Answers, Facts, Script, ScriptResult, run, summary};
use sterna_storage_types::Timestamp;

use super::{DataFolder, Folders, Translation, public_rights, read, translate};
use crate::source::MailSource as _;

const DELETE: &str = r#"<Action Type="1"/>"#;
const STOP: &str = r#"<Action Type="6"/>"#;

fn header(name: &str, comparison: u8, value: &str) -> String {
    format!(
        r#"<Criteria UsePredefinedField="0" HeaderField="{name}" MatchType="{comparison}" MatchString="{value}"/>"#
    )
}

fn field(field: u8, comparison: u8, value: &str) -> String {
    format!(
        r#"<Criteria UsePredefinedField="1" FieldType="{field}" MatchType="{comparison}" MatchString="{value}"/>"#
    )
}

fn move_to(path: &str) -> String {
    format!(r#"<Action Type="4" IMAPFolder="{path}"/>"#)
}

fn rule(parts: &[&str]) -> String {
    format!("<Rule Name=\"a\r\nb\" Active=\"1\" UseAND=\"1\">{}</Rule>", parts.concat())
}

fn translated(rules: &[String]) -> Translation {
    let file = format!(
        r#"<Backup><Domain Name="a.example"><Account Name="ann@a.example">{}<Folder Name="Work"/></Account></Domain></Backup>"#,
        rules.concat()
    );
    let backup = read(file.as_bytes()).expect("valid");
    let account = &backup.domains[0].accounts[0];
    translate(&Folders { account, naming: &backup.naming, mailbox: &|levels| levels.join("/") })
}

/// Returns what the rules do with a message that has this header.
fn result(rules: &[String], header: &str) -> String {
    let translation = translated(rules);
    assert!(translation.left_out.is_empty(), "{translation:?}");
    let message = format!("{header}\r\n\r\nHello world\r\n");
    let facts = Facts {
        added_header: b"",
        message: message.as_bytes(),
        sender: "bob@b.example",
        recipient: "ann@a.example",
        now: Timestamp::from_secs(1_800_000_000),
        is_junk: false,
        spam_percent: None,
        virus_score: None,
        host: "mx.a.example",
        remote_ip: "192.0.2.1",
    };
    let script = Script::parse(&translation.script.expect("a script"));
    let answers = Answers { folders: Some(Vec::new()), ..Answers::default() };
    let Ok(done) = run(&[script], &facts, &answers) else { panic!("unexpected lookup") };
    assert!(matches!(done.results[..], [ScriptResult::Finished(_)]), "{:?}", done.results);
    summary(&done.outcome.actions)
}

#[test]
fn criteria_match_as_in_hmailserver() {
    for (criterion, matching, other) in [
        (field(4, 1, "Offer"), "Subject: offer", "Subject: offers"),
        (field(1, 2, "bob@"), "From: Bob <BOB@b.example>", "To: bob@b.example"),
        (field(2, 6, "ann"), "Subject: ann", "To: ann@a.example"),
        (field(3, 1, ""), "Subject: x", "Cc: a@b.example"),
        (field(3, 7, ""), "Cc: a@b.example", "Subject: x"),
        (field(4, 8, r"a\?*"), r"Subject: A\bc", "Subject: a?c"),
        (field(4, 5, r"\d+|x"), "Subject: 12", "Subject: 12X"),
        (field(4, 5, "a*"), "To: x", "Subject: A"),
        (field(4, 2, "${x}&quot;; discard; #"), "Subject: ${x}\"; discard; #", "Subject: \"; discard; #"),
        (field(6, 4, "30"), "Subject: a longer message", "A: b"),
        (field(6, 3, "30"), "A: b", "Subject: a longer message"),
        (header("Received", 2, "two"), "Received: two", "Received: one\r\nReceived: two"),
        (header("X-Score", 4, "5"), "X-Score: 5.1", "X-Score: 5.0"),
        (header("X-Score", 4, "5"), "X-Score: 12", "X-Score: -7"),
        (header("X-Score", 3, "5"), "X-Score: -7", "X-Score: 5"),
        (header("X-Score", 3, "0"), "X-Score: -0.5", "Subject: x"),
    ] {
        let rules = [rule(&[&criterion, DELETE])];
        assert_eq!([result(&rules, matching), result(&rules, other)], ["discard", "keep"], "{criterion}");
    }
    let body = field(5, 2, "WORLD");
    let absent = field(4, 1, "absent");
    let both = rule(&[&body, &absent, DELETE]);
    let one = both.replace("UseAND=\"1\"", "UseAND=\"0\"");
    let inactive = one.replace("Active=\"1\"", "Active=\"0\"");
    let results = [both, one, inactive, rule(&[DELETE])].map(|rule| result(&[rule], "A: b"));
    assert_eq!(results, ["keep", "discard", "keep", "keep"]);
}

#[test]
fn actions_combine_as_in_hmailserver() {
    let always = field(6, 4, "1");
    let result = |actions: &[&[&str]]| {
        let rules: Vec<String> = actions.iter().map(|actions| rule(&[&always, &actions.concat()])).collect();
        result(&rules, "Subject: x")
    };
    let first = move_to("A");
    let second = move_to(".work.Gr&amp;APw-n.%Year%-%MONTH%");
    assert_eq!(result(&[&[&first], &[&second]]), "fileinto \"Work/Gr\u{fc}n/2027-01\"");
    assert_eq!(result(&[&[STOP, &first], &[DELETE]]), "fileinto \"A\"");
    assert_eq!(result(&[&[DELETE], &[&first]]), "discard");
    let forward = r#"<Action Type="2" To="far@b.example"/>"#;
    assert_eq!(result(&[&[forward]]), "redirect \"far@b.example\", keep");
    assert_eq!(result(&[&[DELETE, forward]]), "redirect \"far@b.example\"");
    let reply = "<Action Type=\"3\" Subject=\"Away\" Body=\"one\r\ntwo\"/>";
    assert_eq!(result(&[&[reply], &[reply]]), "vacation, keep");
    let script = translated(&[rule(&[&always, reply])]).script.expect("a script");
    assert!(script.contains("\"one\r\ntwo\""), "{script}");
    let mark = rule(&[&always, r#"<Action Type="7" Header="Subject" Value="new"/>"#]);
    assert_eq!(self::result(&[mark, rule(&[&field(4, 1, "new"), DELETE])], "Subject: old"), "discard");
}

#[test]
fn rules_without_translation_are_named() {
    let always = field(6, 4, "1");
    for (part, reason) in [
        (field(7, 2, "ann"), "list of recipients"),
        (field(4, 5, "(?!a).*"), "regular expression"),
        (header("X-hMailServer-Spam", 1, "YES"), "only hMailServer adds"),
        (header("X-Score", 4, "5,5"), "not a whole number"),
        (move_to("#Public.Sales"), "public folder"),
        (r#"<Action Type="5"/>"#.to_owned(), "runs a function"),
        (r#"<Action Type="2" To=""/>"#.to_owned(), "forwards to"),
    ] {
        let lost = || rule(&[&always, &part, STOP]);
        let alone = translated(&[lost()]);
        assert!(alone.script.is_none() && alone.left_out[0].contains(reason), "{alone:?}");
        assert!(translated(&[lost(), rule(&[&always, DELETE])]).needs_review);
        assert!(
            !translated(&[rule(&[&always, DELETE]), lost(), rule(&[&always, &move_to("A")])]).needs_review
        );
    }
}

#[test]
fn most_specific_permission_of_public_folder_counts() {
    let file = r#"<Backup><Folders><Folder Name="All"><Folders><Folder Name="Below"/></Folders><ACLs>
        <Permission Type="2" Rights="7" Holder="Anyone"/><Permission Type="1" Rights="19" Holder="team"/>
        <Permission Type="0" Rights="1" Holder="Ann@a.example"/><Permission Type="0" Rights="3" Holder="gone@a.example"/>
        </ACLs></Folder></Folders><Groups><Group Name="Team"><GroupMembers><Member Name="ann@a.example"/>
        <Member Name="bob@a.example"/></GroupMembers></Group></Groups></Backup>"#;
    let backup = read(file.as_bytes()).expect("valid");
    let accounts =
        ["ann@a.example", "bob@a.example", "cid@a.example", "far@b.example"].map(str::to_owned).into();
    let (entries, warnings) =
        public_rights(&backup.public_folders[0], &backup.groups, &accounts, "a.example");
    let shown = entries.iter().map(|((with, is_negative), rights)| format!("{with} {is_negative} {rights}"));
    assert_eq!(
        shown.collect::<Vec<_>>(),
        [
            "ann@a.example false l",
            "ann@a.example true rs",
            "anyone false lrs",
            "bob@a.example false lri",
            "bob@a.example true s",
            "far@b.example false lrs"
        ]
    );
    assert!(warnings.len() == 1 && warnings[0].contains("gone@a.example"), "{warnings:?}");
    assert!(backup.public_folders[1].permissions.is_empty());
}

#[tokio::test]
async fn names_in_backup_do_not_leave_data_folder() {
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("data");
    let outside = folder.path().join("outside.eml");
    std::fs::create_dir_all(data.join("a.example/ann")).expect("made");
    std::fs::write(&outside, "Subject: private\r\n\r\n").expect("written");
    let names = ["../../../outside.eml", "..\\..\\..\\outside.eml", "..", outside.to_str().expect("UTF-8")];
    let messages = names.map(|name| format!(r#"<Message Filename="{name}"/>"#)).concat();
    let file = format!(
        r#"<Backup><Domain Name="a.example"><Account Name="ann@a.example"><Folder Name="Work">{messages}</Folder></Account></Domain></Backup>"#
    );
    let backup = read(file.as_bytes()).expect("valid");
    let mut data = DataFolder::open(&data).expect("opens");
    for address in ["ann@a.example", "../..@a.example", ".@.."] {
        let mut account = data.account(address, &backup.domains[0].accounts[0].folders).expect("opens");
        let listed = account.open(0).await.expect("listed");
        let found = account.read(&listed).await.expect("read");
        assert!(
            found.len() == names.len() && found.iter().all(|one| matches!(one, Some(Err(_)))),
            "{address}"
        );
    }
}
