//! Compares the memory that scripts really use with what was charged for them.

use super::*;

const REQUIRE: &str = r#"require ["body", "duplicate", "editheader", "enotify", "envelope", "extlists",
    "extracttext", "fileinto", "foreverypart", "imap4flags", "include", "mailbox", "mime", "regex",
    "relational", "vacation", "variables"];"#;
const TOO_MUCH_MEMORY: &str = "the script needs too much memory";

/// Returns a string list with this many copies of a string.
fn list(text: &str, count: usize) -> String {
    format!("[{}]", vec![format!("\"{text}\""); count].join(","))
}

/// Returns commands that fill the variable `a` with copies of two characters.
fn fill(seed: &str) -> String {
    format!(r#"set "a" "{seed}";{}"#, r#"set "a" "${a}${a}";"#.repeat(13))
}

fn parse(commands: &str) -> Result<Script, ScriptError> {
    let text = format!("{REQUIRE}{commands}");
    let mut script = None;
    let used = allocation_counter::measure(|| script = Some(Script::parse(&text)));
    let script = script.expect("has run");
    let name = &commands[..commands.len().min(60)];
    assert!(used.bytes_max as usize <= Script::parse_octets(&text), "{name}: {used:?}");
    let kept = script.as_ref().map_or(1024, Script::octets);
    assert!(used.bytes_current as usize <= kept, "{name}: {used:?} > {kept}");
    script
}

/// Runs the commands with as little memory as they ask for, and checks each run. Returns the reason of the
/// failure, or else the summary of the actions.
fn run_counted(case: &mut Case, commands: &str) -> String {
    let scripts = [Ok(parse(commands).expect("valid"))];
    let mut reserved = 64 * 1024;
    loop {
        case.answers.memory_octets = Some(reserved);
        let mut ran = None;
        let used = allocation_counter::measure(|| ran = Some(case.chain(&scripts)));
        let name = &commands[commands.len().saturating_sub(80)..];
        assert!(used.bytes_max as usize <= reserved, "{name}: {used:?} > {reserved}");
        match ran.expect("has run") {
            Err(PendingQuestion { question: Question::Memory(octets), .. }) => {
                assert!(octets > reserved && octets <= SIEVE_MEMORY_OCTETS, "{octets}");
                reserved = octets.max(3 * reserved).min(SIEVE_MEMORY_OCTETS);
            }
            Err(pending) => return format!("asks for {} octets", pending.question.octets()),
            Ok(chain) => {
                return match &chain.results[0] {
                    ScriptResult::Failed(error) => {
                        assert_eq!(summary(&chain.outcome.actions), "keep");
                        error.reason.clone()
                    }
                    _ => summary(&chain.outcome.actions),
                };
            }
        }
    }
}

#[test]
fn script_memory_is_limited() {
    let many = list("${a}", 8000);
    let letters = fill("ab");
    let words = fill("a ");
    let numbers: String = (0..200).map(|number| format!("{number} ")).collect();
    let notify = r#"notify :message "${a}" "mailto:a@b.example";"#;
    let mut case = Case::new("Subject: x");
    for (commands, expected) in [
        (format!("{letters} keep :flags {many};"), "octets of flags"),
        (format!("fileinto :flags \"{numbers}\" \"A\";"), "more than 128 flags"),
        (format!("{words} addflag {many};"), TOO_MUCH_MEMORY),
        (format!("{letters} if hasflag {} \"x\" {{}}", list("a", 8000)), TOO_MUCH_MEMORY),
        (format!("{words} if hasflag {many} {{}}"), TOO_MUCH_MEMORY),
        (format!("{} redirect \"${{a}}\";", fill("\u{1}\u{1}")), "redirect: "),
        (format!("{} notify \"mailto:${{a}}\";", fill("\u{1}\u{1}")), "notify: "),
        (format!("{letters} if string {many} \"x\" {{}}"), TOO_MUCH_MEMORY),
        (format!("{letters} if envelope {many} \"x\" {{}}"), TOO_MUCH_MEMORY),
        (format!("{letters} if header {many} \"x\" {{}}"), TOO_MUCH_MEMORY),
        (format!("{letters} if header :mime :param {many} \"a\" \"x\" {{}}"), TOO_MUCH_MEMORY),
        (format!("{letters} if body :content {many} \"x\" {{}}"), TOO_MUCH_MEMORY),
        (format!("{letters} if mailboxexists {many} {{}}"), "keep"),
        (format!("{letters} vacation :addresses {many} \"x\";"), TOO_MUCH_MEMORY),
        (format!("{letters} vacation :addresses {} \"x\";", list("${a}", 100)), "texts of the actions"),
        (format!("{letters} {}", notify.repeat(32)), "texts of the actions"),
        (format!("{letters} addheader \"${{a}}\" \"x\";"), "invalid field name"),
        (format!("{} if string :matches \"${{a}}\" \"${{a}}\" {{}}", fill("??")), "keep"),
        (format!("{} if string :matches \"\" \"${{a}}\" {{}}", fill("**")), "keep"),
        (format!("{} set :quoteregex :encodeurl \"b\" \"${{a}}\";", fill("**")), "keep"),
        (format!("{letters} if string :list {} \":addrbook:own\" {{}}", list("${a}", 200)), "asks for"),
        (
            format!("{letters} if string :regex \"${{a}}\" \"{}.*{}\" {{}}", "(".repeat(20), ")".repeat(20)),
            "keep",
        ),
        (format!("{} if string :regex \"a\" \"${{a}}\" {{}}", fill("a|")), "longer than 8192"),
        (format!("vacation \"{}\";", "\u{1}".repeat(30_000)), "vacation, keep"),
    ] {
        let result = run_counted(&mut case, &commands);
        assert!(result.contains(expected), "{}: {result}", &commands[commands.len() - 40..]);
    }
}

#[test]
fn included_scripts_share_memory_limit() {
    let variables: String = (1..256).map(|number| format!("set \"v{number}\" \"${{a}}\";")).collect();
    let level = |next: &str| format!("{}{variables}{next}", fill("ab"));
    let mut case = Case::new("Subject: x")
        .with_script("leaf", &format!("{REQUIRE}{}", level("")))
        .with_script("inner", &format!("{REQUIRE}{}", level("include \"leaf\";")));
    assert_eq!(run_counted(&mut case, &level(&"include \"leaf\";".repeat(3))), "keep");
    assert!(run_counted(&mut case, &level("include \"inner\";")).contains(TOO_MUCH_MEMORY));
}

#[test]
fn header_fields_are_charged_before_copying() {
    let long = format!("X: {}", "a".repeat(450_000));
    let encoded = format!("X: {}", "=?cp1252?q?=80=80=80?=\u{80}\r\n ".repeat(10_000));
    let addresses = format!("X: {}", "a@b,".repeat(10_000));
    for (header, test, count, expected) in [
        (&long, "header", 1, "keep"),
        (&long, "header", 10_000, TOO_MUCH_MEMORY),
        (&long, "address", 1, "keep"),
        (&long, "address", 10_000, TOO_MUCH_MEMORY),
        (&encoded, "header :contains", 2, "keep"),
        (&addresses, "address", 1, "keep"),
        (&addresses, "address", 10_000, TOO_MUCH_MEMORY),
        (&"X: a\r\n".repeat(10_000), "header", 10_000, TOO_MUCH_MEMORY),
    ] {
        let commands = format!("if {test} {} \"y\" {{ discard; }}", list("x", count));
        assert_eq!(run_counted(&mut Case::new(header), &commands), expected, "{test} {count}");
    }
    let mut case = Case::new(&long);
    assert_eq!(run_counted(&mut case, r#"if header :matches "x" "*" { deleteheader "x" "${1}"; }"#), "keep");
}

#[test]
fn bodies_and_parts_are_charged_before_decoding() {
    // In this charset, each octet of the text becomes up to three.
    let mut case = Case::new("Content-Type: text/plain; charset=windows-1252");
    case.message.push_str(&"€€€€€€€€€€€€€€€€€€€€€€€€\r\n".repeat(70_000));
    let commands = r#"if anyof(body "x", body :raw :contains "x", body :contains "x") { discard; }
        foreverypart { extracttext :encodeurl "a"; }"#;
    assert_eq!(run_counted(&mut case, commands), "keep");
    let mut case = Case::new("Content-Type: text/html");
    case.message.push_str(&"words and more &nGt; <br>".repeat(30_000));
    assert_eq!(run_counted(&mut case, r#"if anyof(body "x", body :content "" "x") {}"#), "keep");
    let attached = format!("--a\r\nContent-Type: message/rfc822\r\n\r\nTo: {}\r\n\r\n", "a,".repeat(5000));
    let parameters = format!("--a\r\nContent-Type: a/b{}\r\n\r\n", ";a=".repeat(65));
    for (part, count, expected) in [(attached, 100, "keep"), (parameters, 3000, TOO_MUCH_MEMORY)] {
        let mut case = Case::new("Content-Type: multipart/mixed; boundary=a");
        case.message.push_str(&part.repeat(count));
        assert_eq!(run_counted(&mut case, "foreverypart { }"), expected);
    }
}

#[test]
fn body_is_decoded_across_pieces() {
    let mut case = Case::new("Content-Transfer-Encoding: quoted-printable");
    case.message.push_str(&format!("{}Gr=FC=DFe\r\n", "plain text\r\n".repeat(9000)));
    assert_eq!(run_counted(&mut case, r#"if body :contains "grüße" { discard; }"#), "discard");
    let mut case = Case::new("Content-Type: text/plain; charset=utf-8");
    case.message.push_str(&"ü".repeat(50_000));
    assert_eq!(run_counted(&mut case, "if body :contains \"\u{fffd}\" { discard; }"), "keep");
}

#[test]
fn compiling_stays_within_its_estimate() {
    let nested = format!("{}{}", "a{".repeat(30), "}".repeat(30));
    let references = format!("set \"a\" \"{}\";", "${a}.".repeat(100));
    let pieces = ["keep;", "if true{}else{}", "if not exists\"\"{}", "vacation\"\";", "addflag\"${a}\";"];
    for piece in pieces.into_iter().chain([references.as_str()]) {
        parse(&piece.repeat(60_000 / piece.len())).expect("valid");
    }
    parse(&format!("if string \"\" {} {{}}", list("", 20_000))).expect("valid");
    parse(&format!("set \"a\" \"{}}}\";", "${".repeat(30_000))).expect("valid");
    for piece in ["a;", "a b c d e f g h i j;", "a\"\"\"\"\"\"\"\"\"\"\"\";", "a[\"\"];", &nested] {
        parse(&piece.repeat(60_000 / piece.len())).expect_err("invalid");
    }
}

#[test]
fn regular_expressions_of_script_are_limited() {
    let test =
        |pattern, count| format!("if header :regex \"subject\" {} {{ discard; }}", list(pattern, count));
    let error = |commands: String| parse(&commands).expect_err("exceeds a limit").reason;
    assert!(error(test("a", SIEVE_REGEXES + 1)).contains("more than 500 regular expressions"));
    assert!(error(test(r"\\w{4}\\w\\w\\w", 130)).contains("too large together"));
    assert!(
        error(test(r"[\\s\\S]", 50).replace(":regex", ":regex :comparator \"i;octet\""))
            .contains("too large together")
    );

    // Most of these expressions do not stay compiled.
    let rules = test(r"^\\[(bug|task)-[0-9]+\\].{0,200}", 100) + &test(r"(\\w+)@(\\w+)\\.example", 5);
    let mut case = Case::new("Subject: Re: the offer");
    assert_eq!(run_counted(&mut case, &rules), "keep");
    assert_eq!(run_counted(&mut case, &(rules + &test("off[aeiou]r$", 1))), "discard");

    case.message.push_str(&"ab".repeat(200_000));
    // Each step of the search builds a new state.
    let slow = r#"if body :regex "a[ab]{100}c{9000}" {}"#;
    let mut irregular = Case::new("A: b");
    (0..3000).for_each(|number| {
        irregular.message.push_str(&format!("{number:b}").replace('0', "a").replace('1', "b"))
    });
    assert_eq!(run_counted(&mut irregular, slow), "the script takes too long");
    assert_eq!(run_counted(&mut case, r#"if body :regex "(viagra|casino) +now" {}"#), "keep");
}

#[test]
fn script_after_exhausted_one_runs() {
    let first = parse(&format!("addheader \"A\" \"b\"; {} keep :flags \"${{b}}\";", fill("ab")));
    let second =
        parse(&format!("addheader \"C\" \"d\"; {} if string {} \"\" {{}}", fill("ab"), list("${a}", 8000)));
    let third = parse(r#"if allof(exists "a", not exists "c") { fileinto "A"; }"#);
    let chain = Case::new("Subject: x").chain(&[first, second, third]).expect("no question");
    assert!(matches!(&chain.results[1], ScriptResult::Failed(error) if error.reason == TOO_MUCH_MEMORY));
    assert_eq!(Case::shown(&chain.outcome), "file A");
}
