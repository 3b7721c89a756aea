//! A few short seeds with the server of this build, and the simulator's own promises. `.ci/simulate` runs many more.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use sterna_require::{Need, needs, require};

fn simulation() -> Need {
    match cfg!(all(target_os = "linux", target_arch = "x86_64")) {
        true => needs::succeeds(Command::new("setarch").args(["-R", "true"]), "`setarch -R` is not allowed"),
        false => needs::check(false, "the simulator needs Linux on x86-64"),
    }
}

/// Returns the exit status and the output of a command line.
fn simulator(arguments: &str) -> (Option<i32>, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_sterna-simulator"))
        .args(arguments.split(' '))
        .output()
        .expect("runs");
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

/// Runs one seed, which must have no finding, and must reach these phases.
fn assert_sound(options: &str, phases: &[&str]) {
    let (status, output) = simulator(&format!("search --seeds 1 --keep-going {options}"));
    assert_eq!(status, Some(0), "{output}");
    for phase in phases.iter().chain(&["load: messages confirmed"]) {
        assert!(output.contains(&format!("  {phase}\n")), "no {phase:?}: choose another seed\n{output}");
    }
}

#[test]
fn server_is_restored_and_replays() {
    require!(simulation());
    assert_sound(
        "--twice --topology server --with power-loss,lost-installation --seconds 40",
        &["fault: power-loss", "fault: lost-installation", "phase: backup restored and compared"],
    );
}

#[test]
fn server_moves_between_kills() {
    require!(simulation());
    assert_sound("--topology server --with move,kill --seconds 20", &["fault: kill", "phase: move done"]);
}

#[test]
fn cluster_survives_lost_disk_and_partitions() {
    require!(simulation());
    assert_sound(
        "--topology cluster --with lost-disk,partition --seconds 20",
        &["fault: lost-disk", "fault: partition"],
    );
}

#[test]
fn damaged_objects_are_repaired() {
    require!(simulation());
    assert_sound(
        "--topology server --with object-damage --seconds 40",
        &["damage by kind: backup's object", "phase: damaged object repaired"],
    );
}

#[test]
fn damaged_voter_beside_lagging_one_loses_nothing() {
    require!(simulation());
    assert_sound("--with chain --seconds 20", &["phase: table written", "phase: chain with file-damage"]);
}

#[test]
fn salvage_lists_all_that_is_lost() {
    require!(simulation());
    assert_sound(
        "--with salvage --seconds 15",
        &["damage by kind: table", "audit: messages before a salvage"],
    );
}

#[test]
fn destroyed_region_is_replaced() {
    require!(simulation());
    assert_sound(
        "--from 2 --with lost-region,switch --seconds 20",
        &["operation: switch", "phase: failover"],
    );
}

#[test]
fn isolated_region_merges_and_replays() {
    require!(simulation());
    assert_sound(
        "--twice --from 13 --seconds 25",
        &["phase: takeover", "phase: merge done", "audit: meetings"],
    );
}

#[test]
fn moved_domain_keeps_its_mail_and_replays() {
    require!(simulation());
    assert_sound(
        "--administration --twice",
        &["route: POST /domains/{name}/move/end", "phase: backup restored and compared"],
    );
}

#[test]
fn restored_domain_outlasts_all_deadlines() {
    require!(simulation());
    assert_sound(
        "--administration --from 2",
        &[
            "phase: account created by a restore",
            "phase: key of a domain destroyed",
            "audit: purged messages searched",
            "audit: erased messages searched",
        ],
    );
}

#[test]
fn finding_prints_replay_and_fewest_faults() {
    require!(simulation());
    let (status, output) = simulator("search --seeds 1 --topology server --seconds 10 --sterna /bin/false");
    assert_eq!(status, Some(1), "{output}");
    assert!(output.contains("the installation does not start") && output.contains("\n0 of "), "{output}");
    let replay = output.lines().rev().find_map(|line| line.strip_prefix("replay   ")).expect("a command");
    let (status, again) = simulator(replay.split_once(' ').expect("arguments").1);
    assert_eq!(status, Some(1), "{again}");
    assert!(output.ends_with(&again), "the timelines differ:\n{output}\n{again}");
}

#[test]
fn each_route_is_drawn_or_has_reason() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    let read = |path: &Path| std::fs::read_to_string(folder.join(path)).unwrap();
    let read_all = |path: &str| -> String {
        std::fs::read_dir(folder.join(path)).unwrap().map(|file| read(&file.unwrap().path())).collect()
    };
    let source = read_all("src/administration");
    let listed: toml::Table = read("undrawn-routes.toml".as_ref()).parse().unwrap();
    let mut undrawn = BTreeSet::new();
    for group in listed["undrawn"].as_array().unwrap() {
        assert!(group["reason"].as_str().is_some_and(|reason| !reason.is_empty()));
        undrawn.extend(group["routes"].as_array().unwrap().iter().map(|route| route.as_str().unwrap()));
    }
    // Each row has a part like `= POST "/domains"`.
    let table = read_all("../../node/api/src/routes");
    let rows: Vec<String> = (table.split("= ").filter_map(|rest| rest.split_once(" \"/")))
        .filter(|(method, _)| ["GET", "POST", "PUT", "PATCH", "DELETE"].contains(method))
        .map(|(method, rest)| format!("{method} /{}", rest.split('"').next().unwrap()))
        .collect();
    let needing_reason: BTreeSet<_> = (rows.iter().map(String::as_str))
        .filter(|route| !route.starts_with("GET "))
        .filter(|route| ['"', '?'].iter().all(|end| !source.contains(&format!("\"{route}{end}"))))
        .collect();
    let forgotten: Vec<_> = needing_reason.difference(&undrawn).collect();
    assert!(forgotten.is_empty(), "draw these, or add them to undrawn-routes.toml: {forgotten:?}");
    let stale: Vec<_> = undrawn.difference(&needing_reason).collect();
    assert!(stale.is_empty(), "these are drawn or gone; remove them from undrawn-routes.toml: {stale:?}");
}

#[test]
fn each_planted_bug_has_its_place() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    let bugs: toml::Table =
        std::fs::read_to_string(folder.join("planted/bugs.toml")).unwrap().parse().unwrap();
    assert!(!bugs.is_empty());
    for (name, bug) in bugs {
        let [file, sound] = ["file", "sound"].map(|field| bug[field].as_str().unwrap());
        let text = std::fs::read_to_string(folder.join("../..").join(file)).unwrap();
        assert_eq!(text.matches(sound).count(), 1, "{name}: {file} has changed; update planted/bugs.toml");
    }
}

#[test]
fn server_logs_each_branch_of_recovery() {
    fn append_sources(folder: &Path, text: &mut String) {
        for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() && !path.ends_with("node_modules") {
                append_sources(&path, text);
            } else if path.extension().is_some_and(|it| it == "rs") && !path.ends_with("tests.rs") {
                text.push_str(&std::fs::read_to_string(path).unwrap());
            }
        }
    }
    let mut sources = String::new();
    for layer in ["storage", "gateway", "node"] {
        append_sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(layer), &mut sources);
    }
    let branches = include_str!("../src/command/branches.txt").lines().filter(|line| !line.starts_with('#'));
    let gone: Vec<_> = branches.filter(|branch| !sources.contains(branch)).collect();
    assert!(gone.is_empty(), "update branches.txt: {gone:?}");
}
