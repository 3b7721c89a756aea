//! Password hashes in SQL databases, with PostgreSQL and MariaDB.

use sterna_cluster_tests::server::{Options, PASSWORD, TestServer, address};
use sterna_cluster_tests::sql_server::{Product, READER, READER_PASSWORD, SqlServer};
use sterna_cluster_tests::{needs, require};

use super::ldap::{OUTER_HASH, log_in};

/// Rows of the SQL table: the account's name, its hash, and the response to a login with the right password.
const USERS: [(&str, &str, &str); 7] = [
    ("ann", "HASH", "t OK"),
    ("o'neil", "HASH", "t OK"),
    ("null", "NULL", "AUTHENTICATIONFAILED"),
    ("locked", "CONCAT('!', HASH)", "AUTHENTICATIONFAILED"),
    ("strange", "'{UNKNOWN}abc'", "UNAVAILABLE"),
    ("twice", "HASH", "UNAVAILABLE"),
    ("twice", "HASH", "UNAVAILABLE"),
];

fn start(database: &SqlServer) -> TestServer {
    let password = database.authority().with_file_name("password");
    std::fs::write(&password, READER_PASSWORD).expect("a writable folder");
    // The certificate is not valid for the first of these two host names.
    let servers = [database.url("127.0.0.1"), database.url("localhost")];
    let settings = format!(
        "[login]\nhash_memory_kib = 8192\nhash_passes = 1\n[[login.sql]]\nservers = {servers:?}\nauthority = {:?}\n\
         login = {READER:?}\npassword_file = {password:?}\n\
         query = \"SELECT hash FROM users WHERE name = {{local}} AND CONCAT(name, '@', {{domain}}) = {{address}}\"\n",
        database.authority()
    );
    TestServer::start_with(&["bob"], &Options { settings, ..Options::default() })
}

fn check(product: Product) {
    let mut database = SqlServer::start(product);
    let row = |(name, hash, _): (&str, &str, &str)| {
        format!("('{}', {})", name.replace('\'', "''"), hash.replace("HASH", &format!("'{OUTER_HASH}'")))
    };
    let rows = USERS.map(row).join(", ");
    database.execute(&format!(
        "CREATE TABLE users (name varchar(64), hash char(200)); INSERT INTO users VALUES {rows};"
    ));
    let server = start(&database);
    for (name, _, expected) in USERS[..6].iter().chain([&("absent", "", "AUTHENTICATIONFAILED")]) {
        server.cli(&["account", "add", &address(name), "--no-password"]);
        let answer = log_in(&server, name, "outer word");
        assert!(answer.contains(expected), "{name}: {answer}");
    }
    assert!(server.log().contains("not valid for name"), "the first server's certificate must be rejected");
    assert!(log_in(&server, "ann", "other word").contains("AUTHENTICATIONFAILED"));
    let shown = server.cli(&["account", "show", &address("ann"), "--json"]).stdout;
    assert_eq!(serde_json::from_str::<serde_json::Value>(&shown).expect("JSON")["has_password"], false);

    database.stop();
    database.run();
    let answer = log_in(&server, "ann", "third word");
    assert!(answer.contains("AUTHENTICATIONFAILED"), "the closed connection was not replaced: {answer}");
    database.stop();
    assert!(log_in(&server, "ann", "fourth word").contains("UNAVAILABLE"), "an outage is a temporary error");
    assert!(log_in(&server, "ann", "outer word").starts_with("t OK"), "the login must be cached");
    assert!(log_in(&server, "bob", PASSWORD).starts_with("t OK"));
}

#[test]
fn hashes_in_postgresql_are_verified() {
    require!(needs::postgresql());
    check(Product::PostgreSql);
}

#[test]
fn hashes_in_mariadb_are_verified() {
    require!(needs::mariadb());
    check(Product::MariaDb);
}
