//! Adds a standby region, promotes it after a gap, and merges the former primary region.

use std::fs;

use sterna_cluster_tests::cluster;
use sterna_cluster_tests::host::wait_within;
use sterna_cluster_tests::server::{Options, TestServer};

use super::exceptions::{Engine, Operation};
use super::installation::ORIGINAL;
use super::operations::{PATIENCE, Trial};
use super::promises::{self, Change};
use crate::regions::backup_mx::join;
use crate::regions::merge_directory::{await_pass, report};
use crate::regions::pair::await_copies;
use crate::regions::promotion::rejoin;

impl Trial {
    /// Returns the section `[standby]`, which is the same in both regions.
    fn standby_section(&self) -> String {
        let folder = self.surroundings.path("north");
        fs::create_dir_all(&folder).expect("a writable folder");
        format!("[standby]\nbodies = {{ folder = {folder:?} }}\n")
    }

    /// Returns the options of a node in the second region, with further lines of `[cluster]`.
    fn in_north(&self, lines: &str) -> Options {
        let mut options = self.surroundings.options_with_backups(ORIGINAL);
        options.settings += &self.standby_section();
        options.cluster =
            format!("region = \"north\"\nsecret_file = {:?}\n{lines}", self.surroundings.path("secret"));
        options
    }

    /// Afterwards, the promoted node is the installation under test.
    pub(super) fn merge(&mut self, ann: u64) {
        let sections = format!("{}[cluster]\nregion = \"south\"\n", self.standby_section());
        self.main.server.restart_with("[cluster]\n", &sections);
        self.regain_access(ann);
        let mut north = self.surroundings.prepare(Engine::Raft, ORIGINAL, &self.in_north("standby = true\n"));
        join(&mut north.server, &self.main.server);
        await_copies(&north.server);
        // Packing does not always wait for the standby's copy of a segment.
        wait_within(PATIENCE, "a segment that the standby confirms", || {
            self.surroundings.fill(&north.server, "hand_over");
            await_copies(&north.server);
            self.main.filled().contains("SEGMENT_COPIES").then_some(())
        });
        self.hold_copies(&north.server);
        await_copies(&north.server);
        north.server.stop();
        // The promotion deletes the standby's own databases.
        north.look();

        let before = self.main.look();
        let in_gap = self.surroundings.as_client(&self.main.server, "gap look");
        self.fill("gap");
        self.main.server.stop();
        let after = self.main.look();
        north.cli("region promote --accept-loss");
        north.server.run();
        let promoted = north.look();
        let mut south = std::mem::replace(&mut self.main, north);
        self.absorb(&mut south.observer);
        rejoin(&mut south.server, &self.main.server);
        await_pass(&south.server);
        let (id, lines) = report(&self.main.server);
        let gap = Change { before: &before, after: &after };
        self.expect(&promoted, &|change| promises::merge(gap, change, &lines));
        // The gap has revoked ann's subscription, which changes this table even if it is not merged.
        let bob = self.id_of("bob@example.test");
        self.expect(&promoted, &|change| promises::merge_of_account(change, "PUSH_SUBSCRIPTIONS", bob));
        let merged = self.surroundings.as_client(&self.main.server, "look");
        self.broken.extend(in_gap.compare(&merged, Operation::Merge, &[]));
        self.main.cli(&format!("region confirm {id} --accept-loss"));
        south.server.stop();
        self.back_up_through_frontend();
    }

    /// Lets a second node of the standby's region keep a copy of held mail.
    fn hold_copies(&mut self, north: &TestServer) {
        let mut second = self.surroundings.prepare(Engine::Raft, ORIGINAL, &self.in_north(""));
        join(&mut second.server, &self.main.server);
        wait_within(PATIENCE, "a copy of held mail", || {
            self.main.server.pause();
            self.surroundings.fill(north, "hand_over");
            self.main.server.resume();
            second.filled().contains("HELD_COPIES").then_some(())
        });
        second.server.stop();
        self.absorb(&mut second.observer);
    }

    /// A frontend passes the request for a backup to a voter.
    fn back_up_through_frontend(&self) {
        let configuration = fs::read_to_string(self.main.server.configuration()).expect("a configuration");
        let voter =
            configuration.lines().find_map(|line| line.strip_prefix("address = ")).expect("an address");
        let mut frontend = cluster::node(&self.in_north(&format!("frontend = true\nvoters = [{voter}]\n")));
        frontend.run();
        frontend.cli(&["backup", "run"]);
        frontend.stop();
    }
}
