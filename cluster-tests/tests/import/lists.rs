//! Every command that reads a list takes it as people save it, also as a workbook.

use serde_json::{Value, json};
use sterna_cluster_tests::counts::SyncCounter;
use sterna_cluster_tests::programs::{Run, run_with};
use sterna_cluster_tests::server::{TestServer, address};

fn workbook(name: &str) -> Vec<u8> {
    let path = format!("{}/../node/import/tests/workbooks/{name}", env!("CARGO_MANIFEST_DIR"));
    std::fs::read(path).expect("a sample")
}

fn feed(server: &TestServer, arguments: &[&str], file: &[u8]) -> Run {
    run_with(&mut server.command(arguments), file)
}

#[test]
fn lists_are_read_from_workbooks() {
    let server = TestServer::start(&[]);
    let import = |name: &str| feed(&server, &["account", "import", "-"], &workbook(name));
    let told = import("users.xlsx").succeeded().all();
    assert!(told.contains("Accounts created: 2;") && told.contains("only the sheet \"Users\""), "{told}");
    let list: Vec<Value> =
        serde_json::from_str(&server.cli(&["account", "list", "--json"]).stdout).expect("JSON");
    let facts = |one: &Value| json!([one["address"], one["name"], one["quota_octets"], one["enabled"]]);
    assert_eq!(
        list.iter().map(facts).collect::<Vec<_>>(),
        [
            json!([address("ann"), "M\u{fc}ller, Ann", 5_000_000_000_u64, true]),
            json!([address("bob"), "Bob Lee", 2_500_000, false])
        ]
    );
    for name in ["users.xls", "users.ods"] {
        assert!(import(name).succeeded().all().contains("already existing: 2;"), "{name}");
    }
    for (name, wanted) in [("encrypted.xlsx", "without a password"), ("repeated.xlsx", "too large")] {
        let told = import(name).failed().stderr;
        assert!(told.contains(wanted), "{name}: {told}");
    }

    feed(&server, &["alias", "import", "-"], &workbook("aliases.xlsx")).succeeded();
    let aliases = server.cli(&["alias", "list", "--json"]).stdout;
    assert!(["sales", "ann", "bob"].iter().all(|name| aliases.contains(&address(name))), "{aliases}");
    let team = address("team");
    server.cli(&["group", "add", &team, "--owner", &address("ann")]);
    let added = feed(&server, &["group", "add-member", &team, "--file", "-"], &workbook("users.xlsx"));
    assert!(added.succeeded().stdout.contains("added: 2."));
}

#[test]
fn members_are_read_as_people_save_them() {
    let server = TestServer::start(&["ann"]);
    let team = address("team");
    server.cli(&["group", "add", &team, "--owner", &address("ann")]);
    let files: [&[u8]; 3] = [
        b"a@remote.example\rb@remote.example\r",
        b"\xef\xbb\xbfName;E-Mail\r\nLee;c@remote.example\r\nMay;d@remote.example\r\n",
        b"M\xfcller, Eve <e@remote.example>; f@remote.example",
    ];
    for file in files {
        let told = feed(&server, &["group", "add-member", &team, "--file", "-"], file).succeeded().stdout;
        assert!(told.contains("added: 2."), "{}: {told}", file.escape_ascii());
    }
    let told =
        feed(&server, &["group", "add-member", &team, "--file", "-"], b"g@remote.example\rh\r").failed();
    assert!(told.stderr.contains("line 2"), "{}", told.stderr);
    assert!(!server.cli(&["group", "members", &team]).stdout.contains("g@remote.example"));
}

#[test]
fn aliases_are_imported_in_few_commits() {
    let mut server = TestServer::start(&["ann"]);
    let counter = SyncCounter::compile();
    server.stop();
    counter.watch(&mut server);
    server.run();
    let line = |name: &str| format!("{} {}\n", address(name), address("ann"));
    let mut map: String = (0..300).map(|number| line(&format!("a{number}"))).collect();
    map.insert_str(0, "a@missing.test b@far.test\n");

    let before = counter.total([&server]);
    let first = feed(&server, &["alias", "import", "-"], map.as_bytes()).failed().all();
    let syncs = counter.total([&server]) - before;
    assert!(first.contains("created: 300; already existing: 0; rejected: 1."), "{first}");
    assert!(syncs < 150, "{syncs} syncs");

    map.push_str(&line("late"));
    let preview = feed(&server, &["alias", "import", "-", "--dry-run"], map.as_bytes()).failed().all();
    assert!(preview.contains("Valid aliases: 301; already existing: 300; rejected: 1."), "{preview}");
    assert!(preview.contains("line 1: "), "{preview}");
    let again = feed(&server, &["alias", "import", "-"], map.as_bytes()).failed().all();
    assert!(again.contains("created: 1; already existing: 300; rejected: 1."), "{again}");
    assert!(server.cli(&["resolve", &address("a299")]).stdout.contains(&address("ann")));
    for alias in ["a0", "a299", "late"].map(address) {
        let audit = server.cli(&["audit", "--object", &alias, "--json"]).stdout;
        assert!(audit.contains(&format!("targets of {alias}")) && audit.contains(&address("ann")), "{audit}");
    }
}
