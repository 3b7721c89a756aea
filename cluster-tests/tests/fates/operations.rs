//! Runs the operations on an installation, and collects the promises that they break.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::time::{Duration, Instant};

use sterna_cluster_tests::host::wait_within;
use sterna_storage_kv::table::Schema;
use sterna_storage_transfer::ALL_TABLES;

use super::client_view::{ClientView, OWN_VIEW};
use super::exceptions::{self, Engine, Operation};
use super::installation::{Installation, Surroundings};
use super::observer::{Contents, Observer};
use super::promises::{self, Change};
use crate::support::incoming::json;
use crate::support::moving;

const ANN: &str = "ann@example.test";
/// The account of `client_view.py`, and the one that shares with it.
const EVA: &str = "eva@other.test";
const FRED: &str = "fred@other.test";
/// How long workers may take on a loaded machine.
pub(super) const PATIENCE: Duration = Duration::from_secs(180);
/// Longer than anything of a deleted domain is kept.
const AFTERMATH: Duration = Duration::from_secs(100 * 24 * 60 * 60);

/// One run of the scenario. It fails only at its end, with all that it has found.
pub(super) struct Trial {
    pub(super) engine: Engine,
    pub(super) main: Installation,
    pub(super) surroundings: Surroundings,
    pub(super) broken: BTreeSet<String>,
    /// What eva's clients have seen at the start.
    entered: ClientView,
    /// The tables that have had a pair in other servers than `main`.
    filled: BTreeSet<&'static str>,
}

/// Repeats a check until it finds nothing, since workers finish many operations. After a timeout, returns what it finds.
fn eventually(check: &mut dyn FnMut() -> Vec<String>) -> Vec<String> {
    let begun = Instant::now();
    wait_within(Duration::MAX, "a check", || {
        Some(check()).filter(|found| found.is_empty() || begun.elapsed() > PATIENCE)
    })
}

impl Trial {
    /// Starts an installation, and fills it.
    pub(super) fn begin(engine: Engine) -> Self {
        let surroundings = Surroundings::start();
        let main = surroundings.start_original(engine);
        surroundings.fill(
            &main.server,
            "directory provisioning mailboxes large_mailboxes jmap delivery calendars bodies checks access",
        );
        let entered = surroundings.as_client(&main.server, "enter look");
        let mut trial =
            Self { engine, main, surroundings, entered, broken: BTreeSet::new(), filled: BTreeSet::new() };
        // The shutdown stores what is buffered, and the recovery from a data loss has tables of its own.
        trial.main.server.stop();
        trial.main.look();
        trial.main.cli(if engine == Engine::Raft { "cluster recover --accept-loss" } else { "restored" });
        trial.main.server.run();
        // The recovery has ended the sessions and links.
        trial.await_following();
        trial.fill("access");
        trial
    }

    #[track_caller]
    pub(super) fn fill(&self, steps: &str) {
        self.surroundings.fill(&self.main.server, steps);
    }

    /// Takes over what an observer of another server has seen.
    pub(super) fn absorb(&mut self, observer: &mut Observer) {
        observer.look();
        self.filled.extend(observer.seen.filled.iter().copied());
        self.broken.extend(observer.seen.problems.iter().cloned());
    }

    pub(super) fn id_of(&self, address: &str) -> u64 {
        json(&self.main.server, &["account", "show", address])["id"].as_u64().expect("an id")
    }

    fn ann(&self) -> u64 {
        self.id_of(ANN)
    }

    /// Waits until no task is due, and no lasting pair has changed between two writes of the store clock. A slow server
    /// writes its clock late too.
    fn await_idle(&mut self, account: u64) -> Contents {
        let main = &mut self.main;
        let mut last = main.look();
        let mut ticks = 0;
        let tasks = [exceptions::PROMPT_TASKS, exceptions::ACTIVITY_TASKS].concat();
        let busy = eventually(&mut || {
            let now = main.look();
            // The index follows an account's activity once a minute, or when it is read.
            if exceptions::ACTIVITY_TASKS.iter().any(|table| !now.of(table).is_empty()) {
                main.cli("account list --sort storage");
            }
            let is_busy = |table: &&Schema| match tasks.contains(&table.name) {
                true => promises::has_task(&now, table, account),
                false => {
                    now.of(table.name) != last.of(table.name)
                        && promises::lasting(&now, table, account) != promises::lasting(&last, table, account)
                }
            };
            let busy = ALL_TABLES.to_vec().into_iter().filter(is_busy);
            let mut busy: Vec<String> =
                busy.map(|table| format!("{} does not come to rest", table.name)).collect();
            ticks = if busy.is_empty() { ticks + u32::from(now.of("CLOCK") != last.of("CLOCK")) } else { 0 };
            busy.extend((ticks < 2).then(|| "the installation does not become idle".to_owned()));
            last = now;
            busy
        });
        self.broken.extend(busy);
        last
    }

    /// Waits until the mail store has followed all deletions, undeletes and renames.
    fn await_following(&mut self) {
        let main = &mut self.main;
        self.broken.extend(eventually(&mut || {
            let now = main.look();
            let waiting = exceptions::FOLLOWING_TASKS.iter().filter(|table| !now.of(table).is_empty());
            waiting.map(|table| format!("the tasks in {table} are not done")).collect()
        }));
    }

    /// Repeats a comparison of `before` with the current pairs until it holds.
    pub(super) fn expect(&mut self, before: &Contents, promise: &dyn Fn(Change) -> Vec<String>) {
        let main = &mut self.main;
        self.broken.extend(eventually(&mut || promise(Change { before, after: &main.look() })));
    }

    pub(super) fn back_up_and_restore_all(&mut self) {
        let before = self.await_idle(self.ann());
        self.main.cli("backup run");
        let after = self.main.look();
        let mut copy = self.surroundings.prepare(
            self.engine,
            "restored",
            &self.surroundings.options_with_backups("restored"),
        );
        let key = self.main.server.data().join("cluster.key");
        copy.cli(&format!("backup restore --all --ignore-running --cluster-key {}", key.display()));
        self.broken.extend(promises::backup(Change { before: &before, after: &after }, &copy.look()));
        self.absorb(&mut copy.observer);
        // The original goes on using the backups.
        copy.server.reconfigure(&self.surroundings.backup_section(), "");
        copy.server.run();
        let view = self.surroundings.as_client(&copy.server, "look");
        self.broken.extend(self.entered.compare(&view, Operation::Backup, &[]));
    }

    /// Exports the directory and three accounts, and imports them into a new installation.
    pub(super) fn export(&mut self) {
        let file = self.surroundings.path("directory.toml");
        let directory = self.main.server.cli(&["export", "--directory"]);
        fs::write(&file, directory.stdout).expect("a writable folder");
        let mut warnings = directory.stderr;
        let mut other =
            self.surroundings.prepare(Engine::Local, "imported", &self.surroundings.options("imported"));
        other.server.run();
        other.cli(&format!("apply --file {}", file.display()));
        for account in [ANN, EVA, FRED] {
            let folder = self.surroundings.path(account).display().to_string();
            warnings += &self.main.server.cli(&["export", account, &folder]).stderr;
            for what in ["maildir", "calendars", "settings --shares"] {
                other.cli(&format!("import {what} {account} {folder}"));
            }
        }
        let view = self.surroundings.as_client(&other.server, "set_password look");
        self.broken.extend(self.entered.compare(&view, Operation::Export, &[OWN_VIEW]));
        for missing in
            ["the script lists of example.test", "the logo of example.test", "the shares of fred@other.test"]
        {
            if !warnings.contains(missing) {
                self.broken.insert(format!("the export does not name {missing}"));
            }
        }
        other.server.stop();
        self.broken.extend(promises::export(&self.main.look(), &other.look()));
    }

    pub(super) fn rotate_key(&mut self) {
        let ann = self.ann();
        let before = self.main.look();
        self.main.cli("cluster key rotate");
        self.expect(&before, &|change| promises::rotation(change, ann));
    }

    /// Renames ann within her domain, then to another one, and back.
    pub(super) fn rename(&mut self) {
        let ann = self.ann();
        let before = self.main.look();
        self.main.cli(&format!("account rename {ANN} anna@example.test"));
        self.main.cli("account rename anna@example.test anna@other.test");
        self.await_idle(ann);
        self.expect(&before, &|change| promises::rename(change, ann));
        self.main.cli(&format!("alias delete {ANN}"));
        self.main.cli(&format!("account rename anna@other.test {ANN}"));
    }

    pub(super) fn delete_and_undelete(&mut self) {
        let ann = self.ann();
        let before = self.regain_access(ann);
        self.main.cli(&format!("account delete {ANN} --yes"));
        self.await_following();
        self.expect(&before, &|change| promises::deletion(change, ann));
        self.main.cli(&format!("account undelete {ANN}"));
        self.await_idle(ann);
        self.expect(&before, &|change| promises::undelete(change, ann));
    }

    /// Gives ann again what an operation has taken away, and returns the pairs.
    pub(super) fn regain_access(&mut self, ann: u64) -> Contents {
        // Until the mail store has followed the operation, it refuses shares or takes them away again.
        self.await_following();
        self.fill("access");
        self.await_idle(ann)
    }

    /// Restores ann while she could still be undeleted, which brings back the most. Then purges her former account.
    /// Returns her new id.
    pub(super) fn restore_account_and_purge(&mut self) -> u64 {
        let old = self.ann();
        let saved = self.regain_access(old);
        self.main.cli("backup run");
        self.main.cli(&format!("account delete {ANN} --yes"));
        let deleted = self.main.look();
        self.main.cli(&format!("backup restore --account {ANN}"));
        let new = self.ann();
        self.expect(&deleted, &|change| promises::restore(&saved, change, old, new));
        let before = self.main.look();
        self.main.cli(&format!("account purge {ANN} --id {old} --yes"));
        self.await_following();
        self.expect(&before, &|change| promises::purge(change, old));
        new
    }

    /// Purges eva, and restores her from the last backup.
    pub(super) fn restore_purged_account(&mut self) {
        self.main.cli(&format!("account delete {EVA} --yes"));
        self.main.cli(&format!("account purge {EVA} --yes"));
        self.await_following();
        self.main.cli(&format!("backup restore --account {EVA} --skip-erasures"));
        let view = self.surroundings.as_client(&self.main.server, "look");
        self.broken.extend(self.entered.compare(&view, Operation::Restore, &[]));
    }

    /// Migrates the stopped installation to the next engine, and takes it back. Then copies it while it runs, and calls
    /// that move off.
    pub(super) fn migrate_and_move(&mut self) {
        let (engine, next) = match self.engine {
            Engine::Local => ("local", Engine::Raft),
            Engine::Raft => ("raft", Engine::FoundationDb),
            Engine::FoundationDb => ("foundationdb", Engine::Local),
        };
        let mut target = self.surroundings.prepare(next, "migrated", &self.surroundings.options("migrated"));
        self.main.server.stop();
        let before = self.main.look();
        self.main.cli(&format!("migrate --to {}", target.server.configuration().display()));
        self.broken.extend(promises::migration(
            Change { before: &before, after: &self.main.look() },
            &target.look(),
        ));
        self.absorb(&mut target.observer);
        self.main.cli("migrate --undo");

        let destination = match self.engine {
            Engine::FoundationDb => "new_prefix = \"moved\"\n".to_owned(),
            _ => self.surroundings.foundationdb("moved"),
        };
        let prepared = moving::engines(engine, "foundationdb") + &destination;
        self.main.server.reconfigure(&moving::engine(engine), &prepared);
        self.main.server.run();
        moving::wait_until_prepared(&self.main.server);
        let before = self.main.look();
        self.main.cli("move start --hold");
        self.main.cli("account set bob@example.test --name Bob");
        let mut moved = self.surroundings.observe_foundationdb("moved");
        let main = &mut self.main;
        let mut compare =
            || promises::live_migration(Change { before: &before, after: &main.look() }, &moved.look());
        self.broken.extend(eventually(&mut compare));
        self.absorb(&mut moved);
        self.main.cli("move cancel");
        self.main.server.restart_with(&prepared, &moving::engine(engine));
    }

    /// Deletes all domains with their accounts, and lets the time pass for which their keys are kept.
    pub(super) fn delete_everything(&mut self) {
        self.fill("delete_all");
        self.await_following();
        self.main.server.stop();
        self.main.look();
        self.main.let_pass(AFTERMATH);
        self.main.server.run();
        let main = &mut self.main;
        self.broken.extend(eventually(&mut || promises::extinction(&main.look())));
    }

    /// Checks that all tables were filled, and fails if anything is broken.
    pub(super) fn finish(mut self) {
        let Self { engine, main, filled, broken, .. } = &mut self;
        broken.extend(eventually(&mut || {
            filled.extend(main.filled().iter().copied());
            promises::coverage(*engine, filled)
        }));
        broken.append(&mut main.observer.seen.problems);
        let broken = Vec::from_iter(std::mem::take(broken));
        assert!(broken.is_empty(), "\n{}", broken.join("\n"));
    }
}

impl Drop for Trial {
    /// Shows what was found before a step has panicked.
    fn drop(&mut self) {
        for line in self.broken.iter().chain(&self.main.observer.seen.problems) {
            let _ = writeln!(std::io::stderr(), "{line}");
        }
    }
}
