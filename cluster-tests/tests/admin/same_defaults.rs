//! Every way to install a server gives the same settings, apart from names, places and the operator's choices.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::scratch_machine::{DOWNLOADED, ScratchMachine};
use sterna_cluster_tests::virtual_network::Router;
use sterna_cluster_tests::{binary, needs, require};
use sterna_node_config::{Config, toml_text};

use super::setup_command::{ADDRESS, RECORDS, authority, publish};

const HELM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../helm");
const THREE_LINES: &str = "[server]\nhost_name = \"mail.example.org\"\ndata = \"/srv/mail\"\n";

/// The settings in which installations may differ. A value that is safer for all belongs into the code, not here.
const OWN_SETTINGS: [(&str, &str); 15] = [
    // Names and places. The closing delay is the time that the balancer in front of the server needs.
    ("server", "host_name public_names data closing_delay_seconds"),
    ("metadata", "engine"),
    ("bodies", "store bucket region credentials"),
    ("backup", "store bucket region credentials"),
    ("cluster", "listen secret_file voters"),
    ("outbound", "public_addresses"),
    // Which services are published, and where.
    ("smtp", "mx submission submissions"),
    ("imap", "imap imaps"),
    ("pop3", "pop3 pop3s"),
    ("managesieve", "listen"),
    ("public", "https http console webmail dav dav_port"),
    ("http", "listen tls_listen token_file"),
    ("monitoring", "listen"),
    // The certificate authority.
    ("acme", "enabled contact directory authority"),
    ("doctor", "authority"),
];

/// Returns all settings that a server takes from this file, with the defaults in place of [`OWN_SETTINGS`].
fn shared_settings(text: &str) -> Config {
    let mut file: Value = toml_text::parse(text).expect("TOML");
    for (section, names) in OWN_SETTINGS {
        if let Some(Value::Object(settings)) = file.get_mut(section) {
            settings.retain(|name, _| !names.split(' ').any(|own| own == name));
        }
    }
    serde_json::from_value(file).expect("valid settings")
}

#[track_caller]
fn assert_usual(text: &str) {
    assert!(shared_settings(text) == shared_settings(THREE_LINES), "this sets more than is its own:\n{text}");
}

/// Returns the chart's `sterna.toml` for a file of values. `installed` replaces what the chart finds in a cluster.
fn chart_settings(values: &str, installed: Option<&Value>, flags: &[&str]) -> String {
    let folder = tempfile::tempdir().expect("a folder");
    run(Command::new("cp").arg("-r").arg(format!("{HELM}/sterna")).arg(folder.path())).succeeded();
    let chart = folder.path().join("sterna");
    if let Some(installed) = installed {
        let template = format!("{{{{ define \"sterna.installed\" }}}} {installed} {{{{ end }}}}");
        fs::write(chart.join("templates/_installed.tpl"), template).expect("written");
    }
    let mut helm = Command::new("helm");
    helm.args(["template", "mail"]).arg(chart).args(["--values", &format!("{HELM}/values/{values}.yaml")]);
    helm.args(["--set", "global.imageRegistry=registry.example.org"]).args(flags);
    let manifest = run(helm.args(["--show-only", "templates/configmap.yaml"])).succeeded().stdout;
    let lines = manifest.lines().skip_while(|line| *line != "  sterna.toml: |").skip(1);
    let text: String =
        lines.map_while(|line| line.strip_prefix("    ")).flat_map(|line| [line, "\n"]).collect();
    assert!(text.contains("[server]"), "{manifest}");
    text
}

#[test]
fn chart_writes_only_own_settings_whatever_is_installed() {
    require!(needs::program("helm"));
    let first = json!({ "machines": [], "isNew": true });
    let toml = "[policy]\nrules_for_private_networks = true\nunknown_sender_score = 4\n\
                [repack]\nautomatic = true\n[scrub]\nbackups = true\nbodies = true\n";
    let earlier = json!({ "machines": [], "toml": toml });
    for values in ["one-node", "gitops"] {
        let rendered = chart_settings(values, None, &[]);
        assert_usual(&rendered);
        assert_eq!(chart_settings(values, Some(&first), &[]), rendered, "helm install");
        assert_eq!(chart_settings(values, Some(&earlier), &["--is-upgrade"]), rendered, "helm upgrade");
    }
    // The stand-ins above cannot know what a later chart looks up.
    let template = fs::read_to_string(format!("{HELM}/sterna/templates/_config.tpl")).expect("readable");
    for source in ["lookup ", "sterna.installed", ".Release.Is", ".Release.Revision"] {
        assert!(!template.contains(source), "the settings depend on {source}");
    }
}

#[test]
fn compose_and_package_write_only_own_settings() {
    let compose = fs::read_to_string(format!("{HELM}/compose.yaml")).expect("readable");
    let lines = compose.lines().skip_while(|line| *line != "#   [server]");
    let text: String =
        lines.map_while(|line| line.strip_prefix("#   ")).flat_map(|line| [line, "\n"]).collect();
    assert!(text.contains("[public]"), "{text}");
    assert_usual(&text);
    assert_usual(&fs::read_to_string(format!("{HELM}/debian/sterna.toml")).expect("readable"));
}

#[test]
fn setup_writes_only_own_settings() {
    require!(needs::scratch_machine(), needs::knot(), needs::pebble());
    let router = Router::start(&[ADDRESS]).expect("a virtual network");
    let program = binary::sterna();
    router.hosts()[0].run(|| {
        let machine = ScratchMachine::start(program);
        let _names = publish(RECORDS);
        let (_pebble, flags) = authority(&machine);
        let names = "--domain example.org --admin ann@example.org";
        machine.run(&format!("{DOWNLOADED} setup {names} {flags} --accept-terms")).succeeded();
        assert_usual(&machine.run("cat /etc/sterna/sterna.toml").succeeded().stdout);
    });
}
