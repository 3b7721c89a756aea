//! Tests of the configuration: errors with their lines, and the example file.

use std::path::Path;

use sterna_gateway_delivery::outbound::{AddressFamily, RouteConfig, TlsPolicy};

use super::environment::Environment;
use super::*;

const EXAMPLE: &str = include_str!("../../sterna.example.toml");

/// Parses an invalid configuration and returns line, setting and message of each error.
fn wrong(text: &str) -> Vec<(Option<usize>, String, String)> {
    let errors = Config::parse(text).expect_err("must be refused").errors;
    errors.into_iter().map(|error| (error.line, error.key, error.message)).collect()
}

#[track_caller]
fn assert_wrong(text: &str, line: usize, key: &str, message: &str) {
    let errors = wrong(text);
    let found =
        errors.iter().any(|(at, name, said)| *at == Some(line) && name == key && said.contains(message));
    assert!(found, "line {line}, {key}: {message} not among {errors:?}");
}

/// Returns the warnings, except for the warning about the test machine's host name.
fn warnings_for(text: &str) -> Vec<String> {
    validate::warnings(&Config::parse(text).expect("allowed"))
}

#[test]
fn example_configuration_matches_defaults() {
    assert_eq!(Config::parse(EXAMPLE).expect("valid"), Config::default());
    assert_eq!(Config::parse("").expect("valid"), Config::default());
}

#[test]
fn gateways_need_networks_and_field_names() {
    for settings in
        ["networks = []", "networks = [\"::/0\"]", "networks = [\"::1\"]\njunk_fields = [\"a b\"]"]
    {
        assert_eq!(wrong(&format!("[[policy.gateway]]\n{settings}\n"))[0].1, "policy.gateway", "{settings}");
    }
    assert_eq!(wrong("[policy]\nunknown_sender_score = -1\n")[0].1, "policy.unknown_sender_score");
}

#[test]
fn repacking_starts_by_itself_in_bucket() {
    let age = |text: &str| Config::parse(text).expect("valid").repack_age().map(|age| age.as_secs());
    assert_eq!([age(""), age("[repack]\nautomatic = true\nage_seconds = 9\n")], [None, Some(9)]);
    let bucket = "[bodies]\nstore = \"s3\"\nbucket = \"mail\"\nregion = \"eu-central-1\"\n";
    assert_eq!([age(bucket), age(&format!("{bucket}[repack]\nautomatic = false\n"))], [Some(604_800), None]);
    assert_eq!(wrong("[repack]\nage_seconds = 0\n")[0].1, "repack.age_seconds");
}

#[test]
fn scrub_reads_bucket_unless_turned_off() {
    let bucket = "[bodies]\nstore = \"s3\"\nbucket = \"mail\"\nregion = \"eu-central-1\"\n";
    let scrubs = |text: &str| Config::parse(text).expect("valid").scrub.bodies;
    assert!(scrubs("") && scrubs(bucket) && !scrubs(&format!("{bucket}[scrub]\nbodies = false\n")));
    assert_eq!(wrong("[scrub]\noctets_per_second = 0\n")[0].1, "scrub.octets_per_second");
}

#[test]
fn commented_example_settings_are_valid() {
    let filled: Vec<&str> = EXAMPLE
        .lines()
        .map(|line| match line.strip_prefix("# ") {
            Some(setting) if setting.starts_with("[[") => setting,
            // A witness needs a cluster, and the example is a single server.
            Some(setting) if setting.starts_with("witness = ") => line,
            // A secret excludes the file that the next line names.
            Some(setting) if setting.contains(" = \"the ") && !setting.contains('{') => line,
            Some(setting) if setting.contains(" = ") && !setting.contains(": ") => setting,
            _ => line,
        })
        .collect();
    let config = Config::parse(&filled.join("\n")).expect("valid");
    assert_eq!(config.host_name().as_str(), "mail.example.org");
    assert_eq!(config.token_file(), Path::new("/etc/sterna/admin.token"));
    assert_eq!(config.tls.key.as_deref(), Some(Path::new("/etc/sterna/privkey.pem")));
    assert_eq!(config.tls.domain_files()[0].key, Path::new("/etc/sterna/example.net.key"));
}

#[test]
fn only_webmail_raises_default_of_public_connections() {
    let limits = |settings: &str| {
        let public = Config::parse(&format!("[public]\n{settings}")).expect("valid").public;
        (public.connections(), public.connections_per_source())
    };
    assert_eq!(limits(""), (1000, 50));
    assert_eq!(limits("webmail = true"), (20_000, 500));
    assert_eq!(limits("webmail = true\nconnections = 7"), (7, 500));
}

#[test]
fn jmap_origins_and_url_are_checked() {
    for (text, key, message) in [
        (
            "[http]\ncors_origins = [\"https://a.example/\"]",
            "http.cors_origins",
            "write \"https://a.example\"",
        ),
        ("[http]\ncors_origins = [\"https://a.example:443\"]", "http.cors_origins", "write"),
        ("[http]\ncors_origins = [\"*\"]", "http.cors_origins", "such as"),
        ("[http]\ncors_origins = [\"https://*.example\"]", "http.cors_origins", "such as"),
        ("[public]\njmap_url = \"mail.example.org\"", "public.jmap_url", "https://"),
        ("[public]\nwebmail_url = \"javascript:alert(1)\"", "public.webmail_url", "https://"),
    ] {
        let (line, name, said) = wrong(text).remove(0);
        assert!(line == Some(2) && name == key && said.contains(message), "{text}: {said}");
    }
    assert!(warnings_for("[http]\ncors_origins = [\"http://localhost:3000\"]").is_empty());
    assert_eq!(warnings_for("[public]\njmap = true"), ["public.jmap is ignored: public.https is empty"]);
}

#[test]
fn certificate_orders_have_sensible_defaults() {
    let config = Config::parse("[server]\npublic_names = [\"mx.example.org\"]\n[acme]\nenabled = true\n");
    let config = config.expect("valid");
    assert_eq!(config.acme.certificates(&config.public_names()), [["mx.example.org"]]);
    let ports = |config: &Config| [&config.public.http, &config.public.https].map(|list| list.len());
    assert_eq!((config.public.http[0].port(), ports(&config)), (80, [1, 0]));
    let own = "[public]\nhttp = [\"127.0.0.1:8080\"]\n[acme]\nenabled = true\n";
    assert_eq!(Config::parse(own).expect("valid").public.http[0].port(), 8080);
    let tls = Config::parse("[acme]\nenabled = true\nchallenge = \"tls-alpn-01\"\n").expect("valid");
    assert_eq!((tls.public.https[0].port(), ports(&tls)), (443, [0, 1]));

    let wrong = |settings: &str, key, message| {
        assert_wrong(&format!("[acme]\nenabled = true\n{settings}\n"), 3, key, message);
    };
    wrong("names = [\"*.example.org\"]", "acme.names", "needs acme.challenge = \"dns-01\"");
    wrong("names = [\"a b\"]", "acme.names", "domain name");
    wrong("challenge = \"dns-01\"", "acme.challenge", "needs server and key_file");
    wrong("challenge = \"dns-01\"\nnames = [\"192.0.2.7\"]", "acme.challenge", "needs server");
    wrong("directory = \"http://ca.example\"", "acme.directory", "https://");
    wrong("account = \"kid\"", "acme.account", "account_key_file");
    wrong("[[acme.domain]]\nnames = []", "acme.domain", "names is empty");
}

#[test]
fn errors_name_line_and_key() {
    assert_wrong("[smtp]\n\nrecipients = 5\n", 3, "smtp.recipients", "5 is not between 100 and 10000");
    assert_wrong("[smtp]\nrecipient = 500\n", 2, "smtp.recipient", "unknown field `recipient`");
    assert_wrong("# x\n[stmp]\n", 2, "stmp", "unknown field `stmp`");
    assert_wrong("[smtp]\nmx = [\"127.0.0.1:25\",\n \"nowhere\"]\n", 3, "smtp.mx", "an address and a port");
    assert_wrong("[smtp]\nmx = 25\n", 2, "smtp.mx", "expected");
    assert_wrong("[log]\nformat = \"xml\"\n", 2, "log.format", "unknown variant `xml`");
    assert_wrong("[log]\nlevel = \"loud\"\n", 2, "log.level", "loud");
    assert_wrong("[log]\nlevel = \"off,typo\"\n", 2, "log.level", "typo");
    assert_wrong("[server]\nhost_name = \"a b\"\n", 2, "server.host_name", "domain name");
    assert_wrong(
        "[login]\ntrusted_networks = [\"10.0.0.1/8\"]\n",
        2,
        "login.trusted_networks",
        "invalid network",
    );
    let balancers = "[proxy_protocol]\nnetworks = [\"10.0.0.0/8\"]\n";
    assert_wrong(&format!("{balancers}ports = [25, 8425]\n"), 3, "proxy_protocol.ports", "uses port 8425");
    assert_wrong("[limits]\nsession_octets = -1\n", 2, "limits.session_octets", "expected");
    assert_wrong("[login]\ncut_off_seconds = 604801\n", 2, "login.cut_off_seconds", "between 0 and 604800");
    assert_wrong("[tls]\nkey = \"k.pem\"\n", 2, "tls.key", "set tls.certificate too");
    let delay = "[server]\nclosing_delay_seconds = 3601\n";
    assert_wrong(delay, 2, "server.closing_delay_seconds", "between 0 and 3600");
    let shared = "[monitoring]\nlisten = [\"127.0.0.1:8425\"]\n";
    assert_wrong(shared, 2, "monitoring.listen", "used twice");
    assert_wrong("[[tls.domain]]\ncertificate = \"c.pem\"\n", 1, "tls.domain", "missing field `key`");
    assert_wrong("[metadata]\nengine = \"raft\"\n", 2, "metadata.engine", "needs cluster.listen");
    assert_wrong("[outbound]\nipv6 = 4\n", 2, "outbound.ipv6", "expected a boolean");
    assert_wrong("[policy]\ndmarc_fail = \"reject\"\n", 2, "policy.dmarc_fail", "unknown variant");
    let list = "[[policy.dnsbl]]\nzone = \"x.test\"\nscore = 4\nlisted = [\"127.0.0.9-127.0.0.2\"]\n";
    assert_wrong(list, 4, "policy.dnsbl.listed", "use an address, or a range");
    let list = "[[policy.dnswl]]\nzone = \"x.test\"\nscore = -4\nlisted = [\"127.0.0.2\"]\n";
    assert_wrong(list, 1, "policy.dnswl.score", "it is subtracted");
    assert_wrong(&list.replace("dnswl", "dbl"), 1, "policy.dbl.score", "between 0 and 100");
    assert_wrong("[filters]\nclamd = { address = \"x\" }\n", 2, "filters.clamd.address", "use HOST:PORT");
    let slow = "[[filters.milter]]\naddress = \"x:1\"\ntimeout_seconds = 301\n";
    assert_wrong(slow, 1, "filters.milter.timeout_seconds", "between 1 and 300");
    let slow = "[filters.clamd]\naddress = \"x:1\"\ntimeout_seconds = 61\n";
    assert_wrong(slow, 3, "filters.clamd.timeout_seconds", "between 1 and 60");
    let port = "[cluster]\nlisten = [\"[::]:8426\"]\n";
    assert_wrong(port, 2, "cluster.listen", "allowed only with");
    assert_wrong(
        &format!("{port}[metadata]\nengine = \"raft\"\n"),
        2,
        "cluster.listen",
        "needs cluster.address",
    );
    let node = "[metadata]\nengine = \"raft\"\n[cluster]\nlisten = [\"[::]:8426\"]\naddress = \"a:8426\"\n";
    assert_wrong(node, 2, "metadata.engine", "needs a bucket, or a bodies.folder");
    assert!(Config::parse(&format!("{node}[bodies]\nfolder = \"/mail\"\n")).is_ok());
    assert_wrong("[cluster]\naddress = \"nowhere\"\n", 2, "cluster.address", "HOST:PORT");
    assert_wrong("[metadata]\nengine = \"fdb\"\n", 2, "metadata.engine", "unknown variant `fdb`");
    assert_wrong("[metadata]\nprefix = \"Mail\"\n", 2, "metadata.prefix", "a-z");
    let shared = "[metadata]\nengine = \"foundationdb\"\n";
    assert_wrong(shared, 2, "metadata.engine", "needs a bucket, or a bodies.folder");
    if cfg!(not(feature = "foundationdb")) {
        assert_wrong(shared, 2, "metadata.engine", "Cargo feature \"foundationdb\"");
    }
    let twice = "[imap]\nimap = [\"127.0.0.1:25\"]\n[smtp]\nmx = [\"127.0.0.1:25\"]\n";
    assert_wrong(twice, 2, "imap.imap", "used twice");
    let syntax = wrong("[smtp]\nmx = [\n");
    assert_eq!(syntax.len(), 1);
    assert!(syntax[0].0 >= Some(2), "{syntax:?}");
}

/// Returns the gateway's settings for the only route.
fn route(lines: &str) -> RouteConfig {
    let config = Config::parse(&format!("[[outbound.route]]\ndomain = \"*\"\n{lines}")).expect("valid");
    config.outbound.outbound_config(&config.host_name()).routes.remove(0)
}

#[test]
fn source_addresses_may_have_names() {
    let named = r#"{ address = "192.0.2.2", helo_name = "out.example.org" }"#;
    let sources = route(&format!("source_addresses = [\"192.0.2.1\", {named}]")).source_addresses;
    let names: Vec<_> = sources.iter().map(|one| one.helo_name.as_ref().map(|name| name.as_str())).collect();
    assert_eq!(names, [None, Some("out.example.org")]);
    let misspelled =
        "[[outbound.route]]\ndomain = \"*\"\nsource_addresses = [{ address = \"::1\", helo = \"a.b\" }]";
    let error = Config::parse(misspelled).expect_err("invalid").to_string();
    assert!(error.contains("write a source address as"), "{error}");
}

#[test]
fn amazon_ses_gets_no_signatures_by_default() {
    use sterna_gateway_delivery::outbound::DkimSignatures;
    let ses = "host = \"email-smtp.eu-central-1.amazonaws.com:587\"\n";
    for (lines, expected) in [
        (ses.to_owned(), (DkimSignatures::None, false)),
        (format!("{ses}dkim_signatures = \"one\"\nempty_sender = true"), (DkimSignatures::One, true)),
        ("host = \"smtp.example.net\"".to_owned(), (DkimSignatures::All, true)),
    ] {
        let relay = route(&lines).relay.expect("a relay host");
        assert_eq!((relay.dkim_signatures, relay.takes_empty_sender), expected, "{lines}");
        assert_eq!(relay.takes_foreign_authors, !lines.starts_with(ses), "{lines}");
    }
}

#[test]
fn relay_host_defaults_follow_login_and_port() {
    let login = "login = \"us\"\npassword_file = \"p\"\n";
    for (host, login, port, tls) in [
        ("host = \"smtp.example.net\"", "", 25, TlsPolicy::Opportunistic),
        ("host = \"smtp.example.net\"", login, 587, TlsPolicy::Required),
        ("host = \"SMTP.example.net.:465\"", login, 465, TlsPolicy::Implicit),
        ("host = \"[smtp.example.net]\"\nport = 465\ntls = \"required\"", "", 465, TlsPolicy::Implicit),
        ("host = \"[smtp.example.net]:2465\"\ntls = \"implicit\"", login, 2465, TlsPolicy::Implicit),
        ("host = \"smtp.example.net\"\ntls = \"implicit\"", "", 465, TlsPolicy::Implicit),
    ] {
        let found = route(&format!("{host}\n{login}"));
        let relay = found.relay.expect("a relay host");
        assert_eq!((&relay.host[..], relay.port, found.tls), ("smtp.example.net", port, tls), "{host}");
        assert_eq!(relay.login.is_some(), !login.is_empty());
    }
    for (host, name, port) in [
        ("192.0.2.1", "192.0.2.1", 25),
        ("2001:db8::1", "2001:db8::1", 25),
        ("[2001:db8::1]:26", "2001:db8::1", 26),
        ("192.0.2.1:26", "192.0.2.1", 26),
    ] {
        let relay = route(&format!("host = \"{host}\"")).relay.expect("a relay host");
        assert_eq!((&relay.host[..], relay.port), (name, port));
    }
    assert_eq!(route("").relay, None);
    assert_eq!(route("address_family = \"ipv4\"").first_family, AddressFamily::Ipv4);
}

#[test]
fn contradicting_route_settings_are_refused() {
    let host = "host = \"smtp.example.net\"\n";
    let login = format!("{host}login = \"us\"\npassword_file = \"p\"\n");
    let of_host = |lines: &str| format!("{host}{lines}");
    for (lines, message) in [
        ("port = 587".to_owned(), "port needs host"),
        ("login = \"us\"".to_owned(), "login needs host"),
        ("tls = \"implicit\"".to_owned(), "needs host"),
        (of_host("login = \"us\""), "login needs password or password_file"),
        (of_host("password_file = \"p\""), "a password needs login"),
        (of_host("password = \"secret\""), "a password needs login"),
        (of_host("port = 0"), "between 1 and 65535"),
        (of_host("port = 465\ntls = \"off\""), "port 465 always uses TLS"),
        (of_host("port = 587\ntls = \"implicit\""), "port 587 begins without TLS"),
        (of_host("tls = \"yes\""), "unknown variant `yes`"),
        (of_host("authority = \"ca.pem\""), "set tls = \"required\""),
        (format!("{login}tls = \"opportunistic\""), "could get the password"),
        (
            "host = \"[smtp.example.net]:587\"\nport = 25".to_owned(),
            "host includes port 587, but the setting port is 25",
        ),
        ("host = \"smtp:[smtp.example.net]:587\"".to_owned(), "write its name or IP address"),
        ("host = \"[smtp.example.net]:submission\"".to_owned(), "port as a number"),
        ("host = \"smtps://smtp.example.net\"".to_owned(), "write its name or IP address"),
        ("host = \"[smtp.example.net\"".to_owned(), "write its name or IP address"),
        ("host = \"\"".to_owned(), "write its name or IP address"),
        ("source_addresses = [\"192.0.2.1\", \"192.0.2.1\"]".to_owned(), "192.0.2.1 twice"),
        ("source_addresses = [\"0.0.0.0\"]".to_owned(), "is not an address of this machine"),
        ("source_addresses = [\"::1\"]\naddress_family = \"ipv4\"".to_owned(), "no address of the family"),
    ] {
        // The table begins at line 4.
        let text = format!("[outbound]\nport = 25\n\n[[outbound.route]]\ndomain = \"x.org\"\n{lines}\n");
        let errors = wrong(&text);
        let [(Some(line), key, said)] = &errors[..] else { panic!("{lines}: {errors:?}") };
        assert!(*line >= 4 && key.starts_with("outbound.route") && said.contains(message), "{errors:?}");
    }
    assert_wrong("[[outbound.route]]\nhost = \"a\"\n", 1, "outbound.route", "missing field `domain`");
    let twice = "[[outbound.route]]\ndomain = \".x.org\"\n[[outbound.route]]\ndomain = \"*.x.org\"\n";
    assert_wrong(twice, 1, "outbound.route", "two routes for domain = \".x.org\"");
    let source =
        "[outbound]\nipv6 = false\n[[outbound.route]]\ndomain = \"*\"\nsource_addresses = [\"::1\"]\n";
    assert_wrong(source, 3, "outbound.route", "outbound.ipv6 is false");
    let plain = format!("[[outbound.route]]\ndomain = \"*\"\n{login}tls = \"off\"\n");
    assert!(matches!(&warnings_for(&plain)[..], [one] if one.contains("without TLS")));
}

#[test]
fn standby_needs_region() {
    assert_wrong("[cluster]\nstandby = true\n", 2, "cluster.standby", "needs cluster.region");
    assert_wrong("[failover]\nwitness = \"w:1\"\n", 2, "failover.witness", "needs failover.secret_file");
}

#[test]
fn invalid_voters_are_rejected() {
    let with = |lines: &str| {
        format!(
            "[metadata]\nengine = \"raft\"\n[bodies]\nfolder = \"/mail\"\n[cluster]\nlisten = [\"[::]:1\"]\n{lines}"
        )
    };
    let secret = "address = \"a:1\"\nsecret_file = \"secret\"\n";
    assert_wrong("[cluster]\nvoters = [\"a:1\"]\n", 2, "cluster.voters", "needs cluster.listen");
    assert_wrong(&with("address = \"a:1\"\nvoters = [\"a:1\"]\n"), 8, "cluster.voters", "secret_file");
    assert_wrong(&with(&format!("{secret}voters = [\"a:1\", \"a:1\"]\n")), 9, "cluster.voters", "twice");
    assert_wrong(&with(&format!("{secret}voters = [\"a\"]\n")), 9, "cluster.voters", "HOST:PORT");
    let even = warnings_for(&with(&format!("{secret}voters = [\"a:1\", \"b:1\"]\n")));
    assert!(matches!(&even[..], [one] if one.contains("2 nodes: 1 tolerate")), "{even:?}");
}

#[test]
fn environment_replaces_cluster_address() {
    let text =
        "[metadata]\nengine = \"raft\"\n[bodies]\nfolder = \"/mail\"\n[cluster]\nlisten = [\"[::]:1\"]\n";
    let address = |given: &str| {
        let environment = Environment { address: Some(given.to_owned()), frontend: None };
        Config::parse_with(text, &environment).map(|config| config.cluster.address)
    };
    for (given, expected) in
        [("b:2", "b:2"), ("[192.0.2.1]:2", "192.0.2.1:2"), ("[2001:db8::1]:2", "[2001:db8::1]:2")]
    {
        assert_eq!(address(given), Ok(Some(expected.parse().expect("an address"))));
    }
    let errors = address("b").expect_err("no port").to_string();
    assert!(errors.contains("STERNA_CLUSTER_ADDRESS") && errors.contains("HOST:PORT"), "{errors}");
}

#[test]
fn frontend_needs_voters_and_has_no_vote() {
    let with = |lines: &str, frontend: Option<&str>| {
        let text = format!(
            "[metadata]\nengine = \"raft\"\n[bodies]\nfolder = \"/mail\"\n[cluster]\nlisten = [\"[::]:1\"]\naddress = \"f:1\"\n\
             secret_file = \"secret\"\n{lines}"
        );
        let environment = Environment { address: None, frontend: frontend.map(str::to_owned) };
        Config::parse_with(&text, &environment)
            .map(|config| config.cluster.frontend)
            .map_err(|errors| errors.to_string())
    };
    let voters = "voters = [\"a:1\"]\n";
    assert_eq!(with(&format!("{voters}frontend = true\n"), None), Ok(true));
    assert_eq!(with(voters, Some("true")), Ok(true));
    assert_eq!(with(&format!("{voters}frontend = true\n"), Some("false")), Ok(false));
    let refused = |lines: &str, frontend: &str, reason: &str| {
        let errors = with(lines, Some(frontend)).expect_err("invalid");
        assert!(errors.contains("cluster.frontend") && errors.contains(reason), "{errors}");
    };
    refused("", "true", "needs cluster.voters");
    refused("voters = [\"f:1\"]\n", "true", "a frontend cannot vote");
    refused(&format!("{voters}region = \"north\"\nstandby = true\n"), "true", "keeps a copy");
    refused(voters, "yes", "must be true or false");
}

#[test]
fn outbound_settings_apply_to_resolver() {
    let used = |text: &str| {
        let config = Config::parse(text).expect("valid");
        let dns = config.dns.dns_config(&config.outbound);
        (dns.ipv6, dns.loopback)
    };
    assert_eq!(used(""), (true, false));
    assert_eq!(used("[outbound]\nipv6 = false\nloopback = true\n"), (false, true));
}

#[test]
fn incomplete_bucket_settings_are_rejected() {
    let section = |lines: &str| format!("[bodies]\nstore = \"s3\"\n{lines}");
    let named = |lines: &str| section(&format!("bucket = \"mail\"\n{lines}"));
    assert_wrong(&section(""), 1, "bodies.bucket", "is needed");
    assert_wrong(&named(""), 1, "bodies.region", "is needed");
    assert_wrong(&named("endpoint = \"http://s3\"\n"), 4, "bodies.endpoint", "bodies.plain_http");
    assert_wrong(&named("endpoint = \"https://s3:port\"\n"), 4, "bodies.endpoint", "is not a URL");
    assert_wrong(&named("region = \"r\"\nprefix = \"a//b\"\n"), 5, "bodies.prefix", "is not a path");
    assert_wrong(&named("region = \"r\"\nproxy = \"http://a:b@c\"\n"), 5, "bodies.proxy", "password");
    assert_wrong(&named("region = \"r\"\ncredentials = \"file\"\n"), 5, "bodies.credentials", "_file");
    assert_wrong("[bodies]\nstore = \"ftp\"\n", 2, "bodies.store", "unknown variant `ftp`");
    let right = Config::parse(&named("endpoint = \"https://s3.example\"\n")).expect("valid");
    let bucket = right.bodies.bucket().expect("a bucket");
    assert!(bucket.path_style && bucket.proxy.is_none() && !bucket.plain_http);
    let unused = warnings_for("[bodies]\nbucket = \"mail\"\n");
    assert!(matches!(&unused[..], [one] if one.contains("bodies.store")), "{unused:?}");
}

#[test]
fn all_invalid_settings_are_reported() {
    let text = "[queue]\nfirst_retry_seconds = 0\nlifetime_seconds = 0\n[bodies]\nstaging_octets = 1\n";
    let lines: Vec<_> = wrong(text).into_iter().map(|(line, ..)| line).collect();
    assert_eq!(lines, [Some(2), Some(3), Some(5)]);
}

#[test]
fn idle_timeout_below_rfc_minimum_causes_warning() {
    let warnings = |seconds: u64, more: &str| {
        let text = format!("[limits]\ncommand_timeout_seconds = {seconds}\n{more}");
        warnings_for(&text)
    };
    assert_eq!(warnings(1800, ""), [""; 0]);
    assert!(matches!(&warnings(1799, "")[..], [imap] if imap.contains("RFC 9051") && imap.contains("1800")));
    let both = warnings(599, "");
    assert!(both.len() == 2 && both[1].contains("POP3") && both[1].contains("600 (RFC 1939 §3)"), "{both:?}");
    assert_eq!(warnings(599, "[pop3]\npop3 = []\npop3s = []\n").len(), 1);
}

#[test]
fn bodies_outside_data_folder_are_kept_for_30_days() {
    let week = 7 * 24 * 3600;
    let month = 30 * 24 * 3600;
    let cluster = "[metadata]\nengine = \"raft\"\n[cluster]\nlisten = [\"[::]:1\"]\naddress = \"a:1\"\n";
    let bucket = "store = \"s3\"\nbucket = \"mail\"\nregion = \"r\"\n";
    for (before, bodies, expected) in [
        ("", "", week),
        ("", "folder = \"/data/bodies\"\n", week),
        ("[backup]\nstore = \"none\"\n", "", 3600),
        ("", "folder = \"/data/../bodies\"\n", month),
        ("", "folder = \"/data-2/bodies\"\n", month),
        (cluster, "folder = \"/data/bodies\"\n", month),
        ("", bucket, month),
    ] {
        let text = |grace: &str| format!("[server]\ndata = \"/data\"\n{before}[bodies]\n{bodies}{grace}");
        let delay = |text: &str| Config::parse(text).expect("valid").body_store().deletion_delay.as_secs();
        assert_eq!(delay(&text("")), expected, "{}", text(""));
        assert_eq!(warnings_for(&text("")), [""; 0]);
        let set = text("grace_seconds = 2591999\n");
        assert_eq!(delay(&set), month - 1, "an explicit setting overrides every default");
        let warnings = warnings_for(&set);
        assert_eq!(warnings.len(), usize::from(expected == month), "{set}: {warnings:?}");
        assert!(warnings.iter().all(|one| one.contains("bodies.grace_seconds is 2591999")), "{warnings:?}");
        assert_eq!(warnings_for(&text("grace_seconds = 2592000\n")), [""; 0]);
    }
}

#[cfg(feature = "foundationdb")]
#[test]
fn settings_of_unused_engine_cause_warning() {
    let file = "cluster_file = \"fdb.cluster\"\n";
    let bodies = "[bodies]\nfolder = \"/mail\"\n";
    let used = format!("[metadata]\nengine = \"foundationdb\"\n{file}{bodies}");
    let used = Config::parse(&used).expect("valid");
    assert_eq!(used.metadata.engine, MetadataEngine::FoundationDb);
    assert_eq!(used.metadata.foundationdb().cluster_file.as_deref(), Some(Path::new("fdb.cluster")));
    assert_eq!(validate::warnings(&used), [""; 0]);
    let unused = warnings_for(&format!("[metadata]\n{file}"));
    assert!(matches!(&unused[..], [warning] if warning.contains("metadata.engine")), "{unused:?}");
}

#[test]
fn proxy_headers_are_expected_at_configured_ports() {
    let applies = |text: &str| {
        let settings = Config::parse(&format!("[proxy_protocol]\n{text}")).expect("valid").proxy_protocol;
        [25, 993].map(|port| settings.applies_to(port))
    };
    let networks = "networks = [\"10.0.0.0/8\"]\n";
    assert_eq!(applies(""), [false, false]);
    assert_eq!(applies(networks), [true, true]);
    assert_eq!(applies(&format!("{networks}ports = [993]\n")), [false, true]);
    let ignored = warnings_for("[proxy_protocol]\nports = [993]\n");
    assert!(matches!(&ignored[..], [one] if one.contains("proxy_protocol.networks")), "{ignored:?}");
}

#[test]
fn mail_programs_use_first_public_name() {
    let host = |text: &str| {
        let config = Config::parse(&format!("[server]\nhost_name = \"node1.x.org\"\n{text}")).expect("valid");
        config.public.mail_servers(&config.public_names()).host_name.to_string()
    };
    let names = "public_names = [\"mail.x.org\", \"mx2.x.org\"]\n";
    assert_eq!(host(""), "node1.x.org");
    assert_eq!(host(names), "mail.x.org");
    assert_eq!(host(&format!("{names}[public]\nhost_name = \"imap.x.org\"\n")), "imap.x.org");
}

#[test]
fn port_zero_may_be_used_repeatedly() {
    let text = "[imap]\nimap = [\"127.0.0.1:0\"]\n[smtp]\nmx = [\"127.0.0.1:0\"]\n";
    assert!(Config::parse(text).is_ok());
}

#[test]
fn relative_paths_resolve_from_configuration_folder() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("sterna.toml");
    std::fs::write(
        &path,
        "[server]\ndata = \"data\"\n[metadata]\ncluster_file = \"c\"\n\
        [[tls.domain]]\ncertificate = \"d.pem\"\nkey = \"d.key\"\n",
    )
    .expect("written");
    let config = Config::load(&path).expect("valid");
    assert_eq!(config.server.data, folder.path().join("data"));
    assert_eq!(config.metadata.cluster_file, Some(folder.path().join("c")));
    assert_eq!(config.tls.domain[0].certificate, folder.path().join("d.pem"));
    assert_eq!(config.token_file(), folder.path().join("data/admin.token"));
    std::fs::write(&path, "[smtp]\nrecipients = 5\n").expect("written");
    let said = Config::load(&path).expect_err("refused").to_string();
    assert_eq!(said, format!("{}:2: smtp.recipients: 5 is not between 100 and 10000", path.display()));
    let missing = Config::load(Path::new("/nowhere/sterna.toml")).expect_err("refused").to_string();
    assert!(missing.starts_with("/nowhere/sterna.toml: cannot be read"), "{missing}");
}

#[test]
fn inline_secrets_replace_files_and_are_never_shown() {
    let ldap = "[[login.ldap]]\nservers = [\"ldaps://a.example\"]\nsearch_base = \"o=a\"\n\
                search_filter = \"(mail={address})\"\nsearch_login = \"cn=us\"";
    let sql =
        "[[login.sql]]\nservers = [\"mysql://a.example/mail\"]\nlogin = \"us\"\nquery = \"SELECT {local}\"";
    let provider = "[[login.oidc]]\nissuer = \"https://a.example\"\naudience = [\"mail\"]";
    for (table, name) in [
        ("[[outbound.route]]\ndomain = \"*\"\nhost = \"a.example\"\nlogin = \"us\"", "password"),
        (ldap, "search_password"),
        (sql, "password"),
        (&format!("{provider}\nclient_id = \"us\""), "client_secret"),
        (
            &format!("{provider}\nconsole_client_id = \"us\"\nconsole_url = \"https://b.example/\""),
            "console_secret",
        ),
        ("[filters.learning]\nrspamd = \"127.0.0.1:11334\"", "rspamd_password"),
    ] {
        let parse = |value: &str| Config::parse(&format!("{table}\n{name}{value}\n"));
        let config = parse(" = \"hush\"").expect(name);
        assert!(config.secret_files().is_empty() && !format!("{config:?}").contains("hush"), "{name}");
        assert_ne!(config, parse(" = \"other\"").expect(name));
        assert_eq!(parse("_file = \"p\"").expect(name).secret_files().len(), 1, "{name}");
        let both = format!(" = \"hush\"\n{name}_file = \"p\"");
        assert!(parse(&both).expect_err(name).to_string().contains("are both set"), "{name}");
        for value in
            [&both, " = hush", " = 4711", " = [\"hush\"]", " = \"hush", " = \"hush\\nhush\"", " = \"\""]
        {
            let shown = parse(value).expect_err(value).to_string();
            assert!(!shown.contains("hush") && !shown.contains("4711"), "{shown}");
        }
    }
}

#[test]
fn incomplete_login_tables_are_refused() {
    let provider = "[[login.oidc]]\nissuer = \"https://a.example\"\naudience = [\"mail\"]\n";
    let ldap = "[[login.ldap]]\nservers = [\"ldaps://a.example\"]\nuser = \"{address}\"\n";
    for (table, setting, message) in [
        (provider, "client_id = \"sterna\"", "set both client_id and"),
        (provider, "introspection_url = \"http://a.example\"", "must begin with https"),
        (provider, "console_client_id = \"console\"", "set both console_url and"),
        (
            provider,
            "console_client_id = \"console\"\nconsole_url = \"http://a.example/\"",
            "is not a console_url",
        ),
        (ldap, "hash_attribute = \"userPassword\"", "needs search_base"),
        (ldap, "sync = {}", "needs user_base"),
        (ldap, "sync.user_base = \"o=a\"", "needs domains"),
        (ldap, "sync = { user_base = \"o=a\", user_filter = \"(a\" }", "not an LDAP filter"),
        (ldap, "sync = { user_base = \"o=a\", name = \"scim:a\" }", "sync.name must"),
    ] {
        let errors = wrong(&format!("{table}{setting}\n"));
        assert!(errors[0].2.contains(message), "{errors:?}");
    }
}

#[test]
fn milter_refuses_setting_for_large_mail() {
    let milter = "[[filters.milter]]\naddress = \"x:1\"\n";
    assert!(Config::parse(milter).is_ok());
    assert!(Config::parse(&format!("{milter}too_large = \"refuse\"\n")).is_err());
}
