//! Runs the commands of `docs/start/import.md` for the four SQL schemas, with MariaDB.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use sterna_cluster_tests::background::Background;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::{Run, run, run_with};
use sterna_cluster_tests::server::{Service, TestServer};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

const MANUAL: &str = include_str!("../../../docs/start/import.md");

/// Each schema's name and expected errors. There is one excerpt of an error message for each line that the
/// import must reject.
const SCHEMAS: [(&str, &[&str]); 4] = [
    ("PostfixAdmin", &["password_hash", "out-of-office reply", "a catch-all"]),
    ("iRedMail", &["a catch-all", "list@iredmail.test lists itself as a target"]),
    ("mailcow", &["null@localhost is left out"]),
    ("ISPmail", &[]),
];

/// Starts MariaDB with the schemas' tables. It listens only on the Unix socket `socket` in the folder.
fn start_database(folder: &Path) -> Background {
    let mut command = Command::new("/usr/sbin/mariadbd");
    command.args(["--no-defaults", "--skip-networking", "--skip-grant-tables", "--skip-innodb"]);
    // MariaDB ignores `--user` unless root starts it.
    command.args(["--default-storage-engine=MyISAM", "--user=root", "--datadir"]).arg(folder);
    let database = Background::start(command.arg("--socket").arg(folder.join("socket")), folder);
    wait_for("MariaDB", || database.log().contains("ready for connections").then_some(()));
    let mut client = Command::new("mariadb");
    client.args(["--no-defaults", "--default-character-set=utf8mb4", "--socket"]).arg(folder.join("socket"));
    run_with(&mut client, include_bytes!("../../clients/sql_schemas.sql")).succeeded();
    database
}

/// Runs the commands of the manual for a schema.
fn import(server: &TestServer, folder: &Path, schema: &str) -> Run {
    let block = |start: &str| {
        let found = MANUAL.split("```sh\n").find(|block| block.starts_with(start));
        found.and_then(|block| block.split("```").next()).expect("commands in the manual")
    };
    let programs = r#"mysql() { mariadb --no-defaults --socket "$SOCKET" "$@"; }
        sterna() { "$STERNA" "$@" --config "$CONFIG"; }"#;
    let script = [programs, block("sql()"), block(&format!("# {schema}"))].join("\n");
    let mut shell = Command::new("sh");
    shell
        .arg("-c")
        .arg(script)
        .env("SOCKET", folder.join("socket"))
        .env("LC_ALL", "C")
        .env_remove("RUST_LOG");
    run(shell.env("STERNA", server.binary()).env("CONFIG", server.configuration()))
}

#[test]
fn four_sql_schemas_give_the_same_directory() {
    require!(needs::mariadb());
    let server = TestServer::start(&[]);
    let folder = tempfile::tempdir().expect("a folder");
    let _database = start_database(folder.path());
    let json =
        |arguments: &[&str]| serde_json::from_str::<Value>(&server.cli(arguments).stdout).expect("JSON");
    for (schema, rejected) in SCHEMAS {
        let domain = format!("{}.test", schema.to_lowercase());
        let [ann, bob, cid, sales] = ["ann", "bob", "cid", "sales"].map(|name| format!("{name}@{domain}"));
        server.cli(&["domain", "add", &domain]);
        for (accounts, aliases) in
            [("Accounts created: 3;", "Aliases created: 3;"), ("created: 0;", "Aliases created: 0;")]
        {
            let told = import(&server, folder.path(), schema);
            let lines: Vec<&str> = told.stderr.lines().filter(|line| line.starts_with("line ")).collect();
            let is_named = lines.iter().zip(rejected).all(|(line, reason)| line.contains(reason));
            assert!(lines.len() == rejected.len() && is_named, "{schema}: {}", told.all());
            assert!(
                told.stdout.contains(accounts) && told.stdout.contains(aliases),
                "{schema}: {}",
                told.all()
            );
        }
        let directory = json(&["export", "--directory", "--json"]);
        let accounts = &directory["accounts"];
        let far = json!(["far@elsewhere.test"]);
        let name = if schema == "ISPmail" { "" } else { "M\u{fc}ller, \"Ann\" \\ \u{5b89}" };
        assert_eq!(
            (&accounts[&ann]["name"], &accounts[&ann]["quota_octets"]),
            (&json!(name), &json!(1 << 30))
        );
        assert_eq!(
            (&accounts[&ann]["forward"], &accounts[&bob]["name"]),
            (&json!([]), &json!("")),
            "{schema}"
        );
        assert_eq!(
            (&accounts[&bob]["forward"], &accounts[&bob]["keep_copy"]),
            (&far, &json!(true)),
            "{schema}"
        );
        assert_eq!(
            (&accounts[&cid]["forward"], &accounts[&cid]["keep_copy"]),
            (&far, &json!(false)),
            "{schema}"
        );
        assert_eq!(directory["aliases"][&sales], json!([ann, bob]));
        assert_eq!(json(&["account", "show", &cid, "--json"])["has_password"], schema != "mailcow");
        let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
        wire.expect("* OK");
        mail::command(&mut wire, &format!("LOGIN {ann} \"correct horse\""));
    }

    // If an account has mail, an imported alias must not turn it into an account that only forwards.
    mail::send_text(server.port(Service::Mx), "ann@ispmail.test", "kept", "Hello.").expect("accepted");
    let import = |text: &str| run_with(&mut server.command(&["alias", "import", "-"]), text.as_bytes());
    let refused = import("ann@ispmail.test far@elsewhere.test\n").failed();
    assert!(refused.stderr.contains("is an account in use"), "{}", refused.stderr);
    import("").succeeded();
}
