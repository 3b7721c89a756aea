//! Worst cases of mail filter scripts and documents.

use std::io::{Cursor, Write as _};
use std::sync::LazyLock;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};

use super::case::{SENDER, WorstCase};
use crate::line_client::LineClient;
use crate::server::{PASSWORD, Service, TestServer, address};

/// How long a client waits for its turn.
const TIMEOUT: Duration = Duration::from_secs(20 * 60);
const REQUIRE: &str = r#"require ["body", "duplicate", "editheader", "extlists", "fileinto", "foreverypart",
    "imap4flags", "include", "mailbox", "mime", "regex", "variables"];"#;
const SMALL_MESSAGE: &str = "Subject: small\r\n\r\nHello.\r\n";

/// The cases.
pub const CASES: &[WorstCase] = &[
    WorstCase {
        name: "Sieve: 8,000 variables of 16 KB as flags",
        prepare: |server| {
            activate(server, &format!("{} keep :flags {};", long_variable(), list("${a}", 8000)))
        },
        send: |server| deliver(server, SMALL_MESSAGE),
    },
    WorstCase {
        name: "Sieve: a field of 450 KB, named 10,000 times",
        prepare: |server| activate(server, &format!("if header :is {} \"y\" {{}}", list("x", 10_000))),
        send: |server| {
            deliver(server, &format!("X:{}\r\nHello.\r\n", format!(" {}\r\n", "a".repeat(900)).repeat(500)))
        },
    },
    WorstCase {
        name: "Sieve: 256 full variables in 10 included scripts",
        prepare: |server| {
            let variables: String = (1..256).map(|number| format!("set \"v{number}\" \"${{a}}\";")).collect();
            include_ten_levels(server, |include| format!("{}{variables}{include}", long_variable()));
        },
        send: |server| deliver(server, SMALL_MESSAGE),
    },
    WorstCase {
        name: "Sieve: 32 nested blocks in 10 included scripts",
        prepare: |server| {
            include_ten_levels(server, |include| {
                format!("{}{include}{}", "if exists \"subject\" {".repeat(32), "}".repeat(32))
            });
        },
        send: |server| deliver(server, SMALL_MESSAGE),
    },
    WorstCase {
        name: "Sieve: 32 copies with 64 added fields",
        prepare: |server| {
            let fields = format!("addheader \"X\" \"{}\";", "a".repeat(300)).repeat(64);
            let copies: String = (0..32).map(|number| format!("fileinto :create \"f{number}\";")).collect();
            activate(server, &(fields + &copies));
        },
        send: |server| deliver(server, SMALL_MESSAGE),
    },
    WorstCase {
        name: "Sieve: 64 lookups, each after most of the work limit",
        prepare: |server| {
            let lookups: String = (0..64).map(|id| format!("if duplicate :uniqueid \"{id}\" {{}}")).collect();
            let work =
                format!("if string :comparator \"i;octet\" {} {} {{}}", list("${a}", 80), list("b", 80));
            activate(server, &format!("{}{work}{lookups}", long_variable()));
        },
        send: |server| deliver(server, SMALL_MESSAGE),
    },
    WorstCase {
        name: "Sieve: 10,000 addresses in :list",
        prepare: |server| activate(server, "if address :list \"to\" \":addrbook:default\" {}"),
        send: |server| {
            deliver(server, &format!("To:{}\r\nHello.\r\n", " nobody@example.test,\r\n".repeat(10_000)))
        },
    },
    WorstCase {
        name: "Sieve: nested loops over 10,000 parts",
        prepare: |server| {
            let test = format!("if exists :mime :anychild {} {{}}", list("x", 100));
            activate(server, &format!("foreverypart {{ foreverypart {{ {test} }} }}"));
        },
        send: |server| {
            let parts = "--b\r\nContent-Type: text/plain\r\n\r\nx\r\n".repeat(10_000);
            deliver(server, &format!("Content-Type: multipart/mixed; boundary=b\r\n\r\n{parts}--b--\r\n"))
        },
    },
    WorstCase {
        name: "Sieve: 4 MB of text, up to the work limit",
        prepare: |server| activate(server, &format!("if body :contains {} {{}}", list("absent", 200))),
        send: |server| {
            deliver(
                server,
                &format!("Subject: long\r\n\r\n{}", format!("{}\r\n", "a".repeat(998)).repeat(4200)),
            )
        },
    },
    SLOW_SEARCH,
    WorstCase {
        name: "Sieve: regular expressions from variables",
        prepare: |server| {
            let test = format!("if header :regex \"subject\" {} {{}}", list("${a}", 5000));
            activate(server, &format!(r#"set "a" "\\w{{4}}!"; {test}"#));
        },
        send: |server| deliver(server, SMALL_MESSAGE),
    },
    WorstCase {
        name: "Sieve: the largest regular expressions at delivery",
        prepare: |server| activate(server, &regular_expressions(".{2000}!", 32)),
        send: |server| deliver(server, SMALL_MESSAGE),
    },
    WorstCase {
        name: "ManageSieve: 3,000 regular expressions",
        prepare: |_| {},
        send: |server| check_script(server, &regular_expressions(r"\\w{999}", 3000)),
    },
    WorstCase {
        name: "ManageSieve: 3,000 classes of all characters",
        prepare: |_| {},
        send: |server| check_script(server, &regular_expressions(r"[\\s\\S]", 3000)),
    },
    WorstCase {
        name: "ManageSieve: a script of 60 KB",
        prepare: |_| {},
        send: |server| check_script(server, &"keep;".repeat(12_200)),
    },
    WorstCase {
        name: "documents: 50 slow ones in a message",
        prepare: |server| index(server, &slow_documents()),
        send: |server| deliver(server, &slow_documents()),
    },
    WorstCase {
        name: "documents: 200 MiB when unpacked",
        prepare: |server| index(server, &with_documents(&[&office_document(b"<<<<", 201 << 20)])),
        send: |server| deliver(server, SMALL_MESSAGE),
    },
    WorstCase {
        name: "documents: 20 MiB, nested to the end",
        prepare: |server| {
            let nested = |start: &str, open| [start.as_bytes(), &vec![open; (20 << 20) - 16]].concat();
            index(server, &with_documents(&[&nested("{\\rtf1", b'{')]));
            index(server, &with_documents(&[&nested("%PDF-1.7\n", b'[')]));
        },
        send: |server| deliver(server, SMALL_MESSAGE),
    },
];

/// A search that builds a new state of its automaton at each step, up to the work limit.
pub const SLOW_SEARCH: WorstCase = WorstCase {
    name: "Sieve: the slowest search of a regular expression",
    prepare: |server| activate(server, &format!("if body :regex {} {{}}", list("[ab]*a[ab]{20}[cd]", 4))),
    send: |server| {
        static TEXT: LazyLock<String> = LazyLock::new(|| {
            let mut random = StdRng::seed_from_u64(1);
            let line =
                |_| (0..998).map(|_| if random.random() { 'a' } else { 'b' }).collect::<String>() + "\r\n";
            (0..300).map(line).collect()
        });
        deliver(server, &format!("Subject: random\r\n\r\n{}", *TEXT))
    },
};

/// Returns a string list with this many copies of a string.
fn list(text: &str, count: usize) -> String {
    format!("[{}]", vec![format!("\"{text}\""); count].join(","))
}

/// Returns commands that fill the variable `a` to its limit.
fn long_variable() -> String {
    format!(r#"set "a" "aa";{}"#, r#"set "a" "${a}${a}";"#.repeat(13))
}

fn regular_expressions(pattern: &str, count: usize) -> String {
    format!("if header :regex \"subject\" {} {{}}", list(pattern, count))
}

fn store(server: &TestServer, name: &str, commands: &str) {
    let mut wire = log_in(server).expect("logged in");
    let script = format!("{REQUIRE}{commands}");
    wire.send_line(&format!("PUTSCRIPT \"{name}\" {{{}+}}\r\n{script}", script.len()));
    wire.expect("OK");
    wire.send_line(&format!("SETACTIVE \"{name}\""));
    wire.expect("OK");
}

/// Makes these commands the active script of [`SENDER`].
fn activate(server: &TestServer, commands: &str) {
    store(server, "main", commands);
}

/// Stores and activates scripts that include each other. `commands` gets the `include` command of a script.
fn include_ten_levels(server: &TestServer, commands: impl Fn(&str) -> String) {
    store(server, "10", &commands(""));
    for level in (0..10).rev() {
        store(server, &level.to_string(), &commands(&format!("include \"{}\";", level + 1)));
    }
}

/// Logs [`SENDER`] in to ManageSieve. The error is the server's refusal.
fn log_in(server: &TestServer) -> Result<LineClient, String> {
    let mut wire = LineClient::connect(server.port(Service::ManageSieve));
    wire.set_timeout(TIMEOUT).expect("a socket");
    response(&mut wire)?;
    wire.send_line("STARTTLS");
    response(&mut wire)?;
    let mut wire = wire.start_tls(server.authority());
    response(&mut wire)?;
    let credentials = BASE64_STANDARD.encode(format!("\0{}\0{PASSWORD}", address(SENDER)));
    wire.send_line(&format!("AUTHENTICATE \"PLAIN\" \"{credentials}\""));
    response(&mut wire).map(|()| wire)
}

/// Reads a response of ManageSieve. The error is its last line.
fn response(wire: &mut LineClient) -> Result<(), String> {
    loop {
        match wire.line().expect("a response") {
            line if line.starts_with("OK") => return Ok(()),
            line if line.starts_with("NO") || line.starts_with("BYE") => return Err(line),
            _ => {}
        }
    }
}

fn check_script(server: &TestServer, commands: &str) -> String {
    let script = format!("{REQUIRE}{commands}");
    let checked = log_in(server).and_then(|mut wire| {
        wire.send_line(&format!("CHECKSCRIPT {{{}+}}\r\n{script}", script.len()));
        response(&mut wire)
    });
    checked.map_or_else(|refusal| refusal.chars().take(80).collect(), |()| "OK".to_owned())
}

/// Sends a message to [`SENDER`] at port 25. Returns the code of the last reply, or of a refusal before it.
pub fn deliver(server: &TestServer, message: &str) -> String {
    let mut wire = LineClient::connect(server.port(Service::Mx));
    wire.set_timeout(TIMEOUT).expect("a socket");
    let reply = |wire: &mut LineClient| loop {
        let line = wire.line().expect("a reply");
        if line.as_bytes().get(3) != Some(&b'-') {
            break line[..3].to_owned();
        }
    };
    let recipient = format!("RCPT TO:<{}>", address(SENDER));
    let data = format!("{message}.");
    let mut code = reply(&mut wire);
    for line in ["EHLO elsewhere.test", "MAIL FROM:<someone@elsewhere.test>", &recipient, "DATA", &data] {
        if code.starts_with(['4', '5']) {
            break;
        }
        wire.send_line(line);
        code = reply(&mut wire);
    }
    code
}

/// Delivers a message, and makes the indexer read its documents now.
fn index(server: &TestServer, message: &str) {
    assert_eq!(deliver(server, message), "250");
    server.cli(&["search", "rebuild", &address(SENDER)]);
}

/// Returns a message with these documents. The converter recognizes their formats by their content.
pub fn with_documents(documents: &[&[u8]]) -> String {
    let mut message = String::from("Subject: documents\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n");
    for document in documents {
        message.push_str("--b\r\nContent-Type: application/pdf\r\nContent-Transfer-Encoding: base64\r\n\r\n");
        for line in document.chunks(720) {
            BASE64_STANDARD.encode_string(line, &mut message);
            message.push_str("\r\n");
        }
    }
    message + "--b--\r\n"
}

/// Returns a message whose first document has the word `tortoise`, and whose others take long to read.
pub fn slow_documents() -> String {
    static SLOW: LazyLock<Vec<u8>> = LazyLock::new(|| office_document(b"<a/>", 32 << 20));
    let mut documents: Vec<&[u8]> = vec![&SLOW; 50];
    documents[0] = b"{\\rtf1 tortoise}";
    with_documents(&documents)
}

/// Returns an office document whose XML repeats `markup` for this many octets.
fn office_document(markup: &[u8; 4], octets: usize) -> Vec<u8> {
    let options =
        zip::write::SimpleFileOptions::default().compression_method(zip::CompressionMethod::Deflated);
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    archive.start_file("word/document.xml", options).expect("memory");
    let mebibyte = markup.repeat(1 << 18);
    (0..octets >> 20).for_each(|_| archive.write_all(&mebibyte).expect("memory"));
    archive.finish().expect("memory").into_inner()
}
