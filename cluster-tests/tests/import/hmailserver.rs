//! Rules and public folders of hMailServer, as users see them after an import.

use std::process::Command;

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::{python, run};
use sterna_cluster_tests::server::{Service, TestServer};
use sterna_cluster_tests::{needs, require};
use tempfile::TempDir;

use crate::support::mail;

const ANN: &str = "ann@old.test";
const SCRIPT: &str = "hMailServer";

struct Scene {
    server: TestServer,
    backup: TempDir,
}

impl Scene {
    fn new() -> Self {
        let backup = tempfile::tempdir().expect("a folder");
        run(python("hmailserver_backup.py").arg(backup.path()).args(["0", "--public"])).succeeded();
        Self { server: TestServer::start(&[]), backup }
    }

    fn import(&self) -> Command {
        let mut command = self.server.command(&["import", "hmailserver"]);
        command.args(["hMailServerBackup.xml", "DataBackup"].map(|name| self.backup.path().join(name)));
        command
    }

    /// Runs an IMAP command with this login.
    fn imap(&self, login: &str, command: &str) -> String {
        let mut wire = LineClient::connect_tls(self.server.port(Service::Imaps), self.server.authority());
        wire.expect("* OK");
        mail::command(&mut wire, &format!("LOGIN {login}"));
        mail::command(&mut wire, command).join("\n")
    }

    fn as_ann(&self, command: &str) -> String {
        self.imap("ann@old.test \"ann's password\"", command)
    }

    /// Stores a Sieve script for Ann, as if she had stored it herself.
    fn put(&self, name: &str, text: &str, options: &[&str]) {
        let file = self.backup.path().join("script");
        std::fs::write(&file, text).expect("written");
        run(self.server.command(&["sieve", "put", ANN, name]).arg(file).args(options)).succeeded();
    }

    fn active_script(&self) -> Option<String> {
        let listed = self.server.cli(&["sieve", "list", ANN, "--json"]).stdout;
        let scripts: Vec<serde_json::Value> = serde_json::from_str(&listed).expect("a list");
        let active = scripts.iter().find(|script| script["active"] == true)?;
        active["name"].as_str().map(str::to_owned)
    }
}

#[test]
fn rules_filter_mail_and_replace_no_script() {
    require!(needs::program("python3"));
    let scene = Scene::new();
    let import = || run(&mut scene.import()).succeeded().stderr;
    let script = || scene.server.cli(&["sieve", "get", ANN, SCRIPT]).stdout;
    assert!(import().contains("rule \"Archive\": it runs a function"));
    mail::send_text(scene.server.port(Service::Mx), ANN, "An Offer", "Hello.").expect("accepted");
    wait_for("the rule to file the message", || {
        scene.as_ann("LIST \"\" Sent/R&-D RETURN (STATUS (MESSAGES))").contains("MESSAGES 1").then_some(())
    });

    scene.server.cli(&["sieve", "activate", ANN]);
    import();
    assert_eq!(scene.active_script(), None, "the import must not reactivate the script");
    scene.put(SCRIPT, &script().replace("offer", "invoice"), &[]);
    assert!(import().contains("was edited on this server") && script().contains("invoice"));
    scene.server.cli(&["sieve", "delete", "--yes", ANN, SCRIPT]);
    scene.put("own", "keep;", &["--activate"]);
    assert!(import().contains("\"own\" stays the active one") && script().contains("offer"));
    assert_eq!(scene.active_script().as_deref(), Some("own"));

    // Simulate an import that was killed before it activated the script.
    scene.server.cli(&["sieve", "activate", ANN]);
    let empty =
        "# Rules from hMailServer. No import replaces them after an edit. Checksum af1349b9f5f9a1a6\r\n";
    scene.put(SCRIPT, empty, &[]);
    import();
    assert!(scene.active_script().as_deref() == Some(SCRIPT) && script().contains("offer"));
}

#[test]
fn account_without_limit_gets_no_default_quota() {
    require!(needs::program("python3"));
    let scene = Scene::new();
    scene.server.cli(&["domain", "add", "old.test"]);
    scene.server.cli(&["domain", "set", "old.test", "--default-quota", "1GB"]);
    run(&mut scene.import()).succeeded();
    let token = ApiCaller::token(&scene.server);
    let quota = |address: &str| token.get(&format!("/accounts/{address}"))["quota_octets"].as_u64();
    assert_eq!([ANN, "bob@old.test"].map(quota), [Some(500 << 20), None]);
}

#[test]
fn repeated_import_keeps_folder_of_rule() {
    require!(needs::program("python3"));
    let scene = Scene::new();
    let path = scene.backup.path().join("hMailServerBackup.xml");
    let octets = std::fs::read(&path).expect("written");
    let units: Vec<u16> = octets.as_chunks().0.iter().map(|pair| u16::from_le_bytes(*pair)).collect();
    let text = String::from_utf16(&units).expect("UTF-16");
    // At the first import, another folder has the better name for sent mail.
    for text in [text.replace("Name=\"R&amp;-D\"", "Name=\"Sent\""), text] {
        std::fs::write(&path, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>())
            .expect("written");
        run(&mut scene.import()).succeeded();
        let script = scene.server.cli(&["sieve", "get", ANN, SCRIPT]).stdout;
        assert!(script.contains("\"Sent Items/R&D\""), "{script}");
    }
}

#[test]
fn public_folders_keep_their_mail_and_rights() {
    require!(needs::program("python3"));
    let scene = Scene::new();
    let refused = run(scene.import().args(["--public-folders", ANN])).failed();
    assert!(refused.stderr.contains("not a shared mailbox"), "{}", refused.stderr);
    let trash = "Shared/public@old.test/Public/Trash";
    let as_bob = |command: &str| scene.imap("bob@old.test short", command);
    for copied in ["copied: 2; copied before: 0", "copied: 0; copied before: 2"] {
        let told = run(&mut scene.import()).succeeded().stdout;
        assert!(told.contains(&format!("public@old.test: Messages {copied}")), "{told}");
        let rights = [scene.as_ann(&format!("MYRIGHTS {trash}")), as_bob(&format!("MYRIGHTS {trash}"))];
        assert!(rights[0].ends_with(" lri") && rights[1].ends_with(" lr"), "{rights:?}");
        assert!(scene.as_ann(&format!("STATUS {trash} (MESSAGES)")).contains("MESSAGES 1"));
        assert!(as_bob(&format!("STATUS {trash}/Closed (MESSAGES)")).contains("MESSAGES 1"));
        let listed = scene.as_ann("LIST \"\" Shared/*");
        assert!(listed.contains("Public/Trash") && !listed.contains("Closed"), "{listed}");
    }

    // In a newer backup, Bob has replaced Ann in the group, and the closed folder inherits its rights.
    let file = scene.backup.path().join("hMailServerBackup.xml");
    let octets = std::fs::read(&file).expect("readable");
    let units: Vec<u16> = octets[2..].as_chunks::<2>().0.iter().copied().map(u16::from_le_bytes).collect();
    let newer = String::from_utf16(&units)
        .expect("UTF-16")
        .replace(r#"<Member Name="ann@old.test""#, r#"<Member Name="bob@old.test""#)
        .replace(r#"<Permission Type="0" Rights="2047" Holder="bob@old.test" />"#, "");
    std::fs::write(&file, newer).expect("written");
    let warnings = run(&mut scene.import()).succeeded().stderr;
    let rights = [scene.as_ann(&format!("MYRIGHTS {trash}")), as_bob(&format!("MYRIGHTS {trash}/Closed"))];
    assert!(rights[0].ends_with(" lr") && rights[1].ends_with(" lri"), "{rights:?}");
    assert!(warnings.contains("removed: Public/Trash: rights of \"ann@old.test\""), "{warnings}");
    assert!(!scene.as_ann("LIST \"\" Shared/*").contains("Closed"), "the folder opens for no further user");
}

#[test]
fn lists_with_login_accept_no_external_sender() {
    let scene = Scene { server: TestServer::start(&[]), backup: tempfile::tempdir().expect("a folder") };
    // The list's name, `ListMode`, `RequiresAuth`, its second member and its sender, and who may write.
    let lists = [
        ("open", 1, 0, "eve@far.test", json!(["members", []])),
        ("local", 1, 1, "bob@old.test", json!(["members", []])),
        ("mixed", 1, 1, "eve@far.test", json!(["named", [ANN]])),
        ("news", 2, 1, "bob@old.test", json!(["named", ["bob@old.test"]])),
        ("far", 2, 1, "eve@far.test", json!(["named", []])),
    ];
    let elements = lists.each_ref().map(|(name, mode, login, other, _)| {
        format!(
            "<DistributionList Name='{name}@old.test' Active='1' ListMode='{mode}' RequiresAuth='{login}' \
             RequiresAuthAddress='{other}'><DistributionList><Recipient Name='{ANN}'/><Recipient Name='{other}'/>\
             </DistributionList></DistributionList>"
        )
    });
    let backup = format!(
        "<Backup><Domains><Domain Name='old.test' Active='1'><DistributionLists>{}</DistributionLists></Domain>\
         </Domains></Backup>",
        elements.concat()
    );
    std::fs::write(scene.backup.path().join("hMailServerBackup.xml"), backup.replace('\'', "\""))
        .expect("written");
    std::fs::create_dir(scene.backup.path().join("DataBackup")).expect("made");
    let warnings = run(&mut scene.import()).succeeded().stderr;
    for (name, .., expected) in lists {
        let group = ApiCaller::token(&scene.server).get(&format!("/groups/{name}@old.test"));
        assert_eq!(json!([group["senders"], group["named_senders"]]), expected, "{name}");
    }
    assert_eq!(warnings.matches("required a login").count(), 2, "{warnings}");
}
