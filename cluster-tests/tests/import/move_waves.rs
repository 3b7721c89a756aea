//! A company moves from Postfix, Dovecot and Radicale by `docs/start/move-domain.md`, while its users work. A second
//! Sterna is the server of a partner, and checks their mail.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::process::Command;
use std::thread;

use sterna_cluster_tests::background::Background;
use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::dovecot::{self, Dovecot};
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::relay_host::RelayHost;
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::test_env::setting;
use sterna_cluster_tests::{needs, require};
use tempfile::TempDir;

use super::folder_contents::{append, contents, log_in_at, select};
use crate::support::incoming::json;
use crate::support::mail::{self, command};
use crate::support::many_accounts::QUICK_LOGINS;

const PARTNER: &str = "partner@other.test";
const MASTER_PASSWORD: &str = "master-word";
/// The address from which Postfix sends.
const OLD_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 9);

/// The folder and the flags of each message, by its subject. Folders have their names in Sterna.
type Expected = BTreeMap<String, (String, BTreeSet<&'static str>)>;

struct Site {
    names: NameServer,
    partner: TestServer,
    new: TestServer,
    dovecot: Dovecot,
    postfix: RelayHost,
    _radicale: Background,
    radicale_url: String,
    folder: TempDir,
}

/// What the users have done so far.
struct Company {
    users: Vec<String>,
    expected: Vec<Expected>,
    switched: BTreeSet<usize>,
    /// The port of the server that the MX record names.
    mx_port: u16,
    round: usize,
    sent_to_partner: usize,
}

fn start_partner(names: &NameServer) -> TestServer {
    names.add_mx("other.test", 10, "mx.other.test");
    names.add_address("mx.other.test", Ipv4Addr::LOCALHOST);
    names.add_text("other.test", "v=spf1 mx -all");
    let settings = format!("{QUICK_LOGINS}[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n");
    let mut server =
        TestServer::prepare(&Options { name_server: Some(names.address()), settings, ..Options::default() });
    server.reconfigure(HOST_NAME, "mx.other.test");
    server.run();
    server.cli(&["domain", "add", "other.test"]);
    run_with(&mut server.command(&["account", "add", PARTNER, "--password-stdin"]), PASSWORD.as_bytes())
        .succeeded();
    server
}

fn start_postfix(dovecot: &Dovecot, users: &[String], partner: &TestServer) -> RelayHost {
    let maildirs: Vec<String> =
        users.iter().map(|user| format!("{}={user}/Maildir/", address(user))).collect();
    let maildir = dovecot.maildir("user");
    let homes = maildir.ancestors().nth(2).expect("the folder of all users").display();
    let settings = format!(
        "myhostname = old.{DOMAIN}\nsmtp_bind_address = {OLD_ADDRESS}\nvirtual_mailbox_domains = {DOMAIN}\n\
         virtual_mailbox_base = {homes}\nvirtual_mailbox_maps = inline:{{{}}}\n\
         virtual_uid_maps = static:{owner}\nvirtual_gid_maps = static:{owner}\n",
        maildirs.join(", "),
        owner = dovecot::USER,
    );
    RelayHost::start_with_mailboxes(partner.port(Service::Mx), &settings)
}

/// Starts Radicale, with a calendar for each user and the rights of `docs/start/move-domain.md#prepare-the-source`.
fn start_radicale(folder: &TempDir, users: &[String]) -> (Background, String) {
    let rights = folder.path().join("rights");
    let rules = "[mover]\nuser: mover\ncollection: .*\npermissions: Rr\n\
                 [own]\nuser: .+\ncollection: {user}(/.*)?\npermissions: RrWw\n";
    fs::write(&rights, rules).expect("written");
    let port = free_port();
    let mut python = Command::new("python3");
    python.args(["-m", "radicale", "--config=", "--auth-type=none", "--rights-type=from_file"]);
    python.arg(format!("--rights-file={}", rights.display())).arg(format!("--server-hosts=127.0.0.1:{port}"));
    python.arg(format!("--storage-filesystem-folder={}/radicale", folder.path().display()));
    let radicale = Background::start(&mut python, folder.path());
    wait_for("Radicale", || TcpStream::connect((Ipv4Addr::LOCALHOST, port)).ok());
    let url = format!("http://127.0.0.1:{port}");
    for user in users {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--fail", "--user", &format!("{}:any", address(user))]);
        let lunch = event(user, &format!("DTSTART:21000105T120000Z\nSUMMARY:Lunch of {user}"));
        curl.args(["--request", "PUT", "--data-binary", &lunch])
            .arg(format!("{url}/{}/work/", address(user)));
        run(&mut curl).succeeded();
    }
    (radicale, url)
}

impl Site {
    fn start(users: &[String]) -> Self {
        let names = NameServer::start();
        names.add_address(HOST_NAME, Ipv4Addr::LOCALHOST);
        names.add_address(&format!("old.{DOMAIN}"), OLD_ADDRESS);
        names.add_mx(DOMAIN, 10, &format!("old.{DOMAIN}"));
        // The old server signs nothing, so its mail depends on the advice for this record.
        names.add_text(DOMAIN, "v=spf1 mx -all");
        names.add_text(&format!("_dmarc.{DOMAIN}"), "v=DMARC1; p=reject");
        let partner = start_partner(&names);
        let dovecot = Dovecot::start_with(&format!(
            "passdb {{\n driver = static\n master = yes\n args = password={MASTER_PASSWORD}\n}}\n"
        ));
        let postfix = start_postfix(&dovecot, users, &partner);
        let folder = tempfile::tempdir().expect("a folder");
        let (radicale, radicale_url) = start_radicale(&folder, users);
        let options = Options {
            name_server: Some(names.address()),
            outbound_port: Some(partner.port(Service::Mx)),
            settings: format!(
                "{QUICK_LOGINS}[import]\nprivate_networks = [\"127.0.0.1\"]\n\
                 [[policy.gateway]]\nnetworks = [\"{OLD_ADDRESS}\"]\n"
            ),
            ..Options::default()
        };
        let new = TestServer::start_with(&[], &options);
        Self { names, partner, new, dovecot, postfix, _radicale: radicale, radicale_url, folder }
    }

    /// Writes a file, and returns its path.
    fn file(&self, name: &str, lines: impl Iterator<Item = String>) -> String {
        let path = self.folder.path().join(name);
        fs::write(&path, lines.map(|line| line + "\n").collect::<String>()).expect("written");
        path.display().to_string()
    }

    /// Replaces the published MX and TXT records by those that Sterna advises.
    fn publish(&self, options: &[&str]) {
        let advice = json(&self.new, &[&["domain", "dns", DOMAIN], options].concat());
        let mut replaced = BTreeSet::new();
        for record in advice.as_array().expect("a list") {
            let [name, kind, value] =
                ["name", "type", "value"].map(|field| record[field].as_str().expect(field));
            if replaced.insert((name, kind)) {
                self.names.remove(name, kind);
            }
            match kind {
                "TXT" => self.names.add_text(name, value),
                "MX" => self.names.add_mx(name, 10, record["target"].as_str().expect("a host")),
                _ => panic!("a record for later: {record}"),
            }
        }
    }

    /// Gives Postfix the routes of the switched users, except for these.
    fn route(&self, without: &[String]) {
        let port = self.new.port(Service::Mx).to_string();
        let routes = self.new.cli(&["move", "routes", DOMAIN, "--to", "127.0.0.1", "--port", &port]).stdout;
        let is_kept = |line: &&str| !without.iter().any(|user| line.starts_with(&address(user)));
        self.postfix.set_transports(&routes.lines().filter(is_kept).collect::<Vec<_>>().join("\n"));
    }

    fn wait_for_deliveries(&self) {
        self.postfix.wait_for_empty_queue();
        mail::wait_for_empty_queue(&self.new);
        self.postfix.wait_for_empty_queue();
    }
}

/// Returns a message without its From field.
fn text(subject: &str, to: &str) -> String {
    format!(
        "To: {to}\r\nSubject: {subject}\r\nMessage-ID: <{subject}@client.example>\r\n\
         Date: Sat, 2 Jan 2027 10:00:00 +0000\r\n\r\nHello.\r\n"
    )
}

fn send(port: u16, sender: &str, recipients: &[&str], text: &str) {
    let mut wire = mail::greet_over(LineClient::connect(port));
    wire.ask(&format!("MAIL FROM:<{sender}>"), "250");
    for recipient in recipients {
        wire.ask(&format!("RCPT TO:<{recipient}>"), "250");
    }
    wire.ask("DATA", "354");
    wire.ask(&format!("From: {sender}\r\n{text}."), "250");
}

/// Returns the name that a folder has at Dovecot.
fn old_name(folder: &str) -> String {
    folder.replace("Sent", "Gesendet").replace('/', ".")
}

impl Company {
    /// Lets everyone get mail and work, while the administrator does something. The users in `away` only get mail.
    fn work(&mut self, site: &Site, away: &[usize], administer: impl FnOnce() + Send) {
        self.round += 1;
        thread::scope(|scope| {
            scope.spawn(administer);
            for user in 0..self.users.len() {
                let to = address(&self.users[user]);
                let subject = format!("m-from-partner-{}-{user}", self.round);
                send(self.mx_port, PARTNER, &[&to], &text(&subject, &to));
                self.expected[user].insert(subject, ("INBOX".to_owned(), BTreeSet::new()));
                if !away.contains(&user) {
                    self.write_and_file(site, user);
                }
            }
        });
        site.wait_for_deliveries();
    }

    fn write_and_file(&mut self, site: &Site, user: usize) {
        let name = self.users[user].clone();
        let is_here = self.switched.contains(&user);
        let named = |folder: &str| if is_here { folder.to_owned() } else { old_name(folder) };
        let colleague = (user + 1) % self.users.len();
        let to = address(&self.users[colleague]);
        let subject = format!("m-from-{name}-{}", self.round);
        let text = text(&subject, &format!("{to}, {PARTNER}"));
        let mut wire = if is_here {
            mail::submit(&site.new, &name, &[&to, PARTNER], &text);
            mail::log_in(&site.new, &name)
        } else {
            send(site.postfix.plain_port, &address(&name), &[&to, PARTNER], &text);
            log_in_at(&site.dovecot, &address(&name))
        };
        self.sent_to_partner += 1;
        append(
            &mut wire,
            &format!("{} (\\Seen)", named("Sent")),
            &format!("From: {}\r\n{text}", address(&name)),
        );
        self.expected[colleague].insert(subject.clone(), ("INBOX".to_owned(), BTreeSet::new()));
        self.expected[user].insert(subject, ("Sent".to_owned(), BTreeSet::from(["\\Seen"])));

        let folder = format!("Filed/{}", self.round);
        command(&mut wire, &format!("CREATE {}", named(&folder)));
        let inbox = select(&mut wire, "INBOX");
        for ((uid, subject, _), flag) in inbox.into_iter().zip(["\\Seen", "\\Flagged", "Later"]) {
            let (place, flags) = self.expected[user].get_mut(&subject).expect("a known message");
            command(&mut wire, &format!("UID STORE {uid} +FLAGS ({flag})"));
            flags.insert(flag);
            if flag == "\\Seen" {
                command(&mut wire, &format!("UID MOVE {uid} {}", named(&folder)));
                place.clone_from(&folder);
            }
        }
    }

    /// Runs `sterna move switch` or `sterna move back` for a wave, while the others work.
    fn change(&mut self, site: &Site, verb: &str, wave: &[usize]) {
        let file = site.file("wave.txt", wave.iter().map(|user| address(&self.users[*user])));
        let mut command = site.new.command(&["move", verb, "--file", &file]);
        self.work(site, wave, move || drop(run(&mut command).succeeded()));
        self.switched.retain(|user| !wave.contains(user));
        self.switched.extend(wave.iter().filter(|_| verb == "switch"));
        site.route(&[]);
    }

    /// Checks the mail of a user on one server. `named` gives the name of a folder there.
    #[track_caller]
    fn check(&self, user: usize, wire: &mut LineClient, named: fn(&str) -> String) {
        let mut wanted = Vec::new();
        for (subject, (folder, flags)) in &self.expected[user] {
            let flags: String = flags.iter().flat_map(|flag| [" ", *flag]).collect();
            wanted.push(format!("{} {subject}{flags}", named(folder)));
        }
        wanted.sort();
        assert_eq!(contents(wire), wanted, "{}", self.users[user]);
    }
}

/// Checks that the partner has got each message once, and that each has passed DMARC.
fn check_outgoing_mail(partner: &TestServer, count: usize) {
    mail::wait_for_empty_queue(partner);
    let mut wire = LineClient::connect_tls(partner.port(Service::Imaps), partner.authority());
    wire.expect("* OK");
    command(&mut wire, &format!("LOGIN {PARTNER} \"{PASSWORD}\""));
    assert_eq!(contents(&mut wire).len(), count);
    command(&mut wire, "SELECT INBOX");
    let results = command(&mut wire, "FETCH 1:* BODY.PEEK[HEADER.FIELDS (Authentication-Results)]");
    assert_eq!(results.iter().filter(|line| line.contains("dmarc=pass")).count(), count, "{results:#?}");
}

#[test]
fn company_moves_in_waves_while_it_works() {
    require!(needs::postfix(), needs::dovecot(), needs::python_module("radicale"), needs::program("curl"));
    let count = setting("STERNA_COMPANY_ACCOUNTS").unwrap_or(6) as usize;
    let users: Vec<String> = (0..count).map(|number| format!("user{number}")).collect();
    let [first, second, third]: [Vec<usize>; 3] = [0, 1, 2].map(|wave| (wave..count).step_by(3).collect());
    let site = Site::start(&users);
    let new = &site.new;
    let mut company = Company {
        users: users.clone(),
        expected: vec![Expected::new(); count],
        switched: BTreeSet::new(),
        mx_port: site.postfix.plain_port,
        round: 0,
        sent_to_partner: 0,
    };
    new.cli(&["domain", "set", DOMAIN, "--relay-to", &format!("127.0.0.1:{}", site.postfix.plain_port)]);
    let rows = users.iter().map(|user| format!("{},{PASSWORD}", address(user)));
    let table = site.file("users.csv", ["address,password".to_owned()].into_iter().chain(rows));
    new.cli(&["account", "import", &table, "--on-old-server"]);
    site.publish(&[]);
    company.work(&site, &[], || {});

    let mut start =
        new.command(&["move", "start", DOMAIN, "127.0.0.1", "--any-certificate", "--password-stdin"]);
    start.args(["--port", &site.dovecot.port.to_string(), "--master-user", "mover", "--dav-user", "mover"]);
    run_with(start.args(["--dav", &format!("{}/%u/", site.radicale_url)]), MASTER_PASSWORD.as_bytes())
        .succeeded();
    let mut first_copy = new.command(&["move", "run", DOMAIN]);
    company.work(&site, &[], move || drop(run(&mut first_copy).succeeded()));
    company.change(&site, "switch", &first);
    company.change(&site, "switch", &second);
    company.work(&site, &[], || {});

    site.publish(&["--stage", "during"]);
    company.mx_port = new.port(Service::Mx);
    company.work(&site, &[], || {});
    site.route(&second.iter().map(|user| users[*user].clone()).collect::<Vec<_>>());
    company.change(&site, "back", &second);
    new.cli(&["move", "run", DOMAIN]);
    for &user in &second {
        company.check(user, &mut log_in_at(&site.dovecot, &address(&users[user])), old_name);
    }
    company.work(&site, &[], || {});

    company.change(&site, "switch", &[second, third].concat());
    new.cli(&["move", "finish", DOMAIN]);
    new.cli(&["domain", "set", DOMAIN, "--no-relay"]);
    company.work(&site, &[], || {});
    for (user, name) in users.iter().enumerate() {
        company.check(user, &mut mail::log_in(new, name), str::to_owned);
        let client = DavClient::new(new, name);
        let events = client.objects(&client.calendars("work/"));
        assert!(events.len() == 1 && events[0].1.contains(&format!("Lunch of {name}")), "{name}: {events:?}");
    }
    check_outgoing_mail(&site.partner, company.sent_to_partner);
}
