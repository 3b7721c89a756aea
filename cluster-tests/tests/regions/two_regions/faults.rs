//! Faults of an installation with two regions. After each fault all mail must arrive.

use std::time::Duration;

use sterna_cluster_tests::virtual_network::Link;

use super::installation::Installation;

pub(super) struct Fault {
    pub(super) name: &'static str,
    pub(super) begin: fn(&Installation),
    /// Whether the backup region holds mail during the fault.
    pub(super) holds_mail: bool,
}

/// All faults. Every test run includes the first fault.
pub(super) const FAULTS: [Fault; 6] = [
    Fault { name: "primary region cut off", begin: Installation::cut_off_south, holds_mail: true },
    Fault {
        name: "link cut from primary to backup region, the backup region gets all mail",
        begin: |world| {
            world.hide_south();
            world.set_way_to_north(Link::CUT);
        },
        holds_mail: true,
    },
    Fault {
        name: "link cut from backup to primary region, the backup region gets all mail",
        begin: |world| {
            world.hide_south();
            world.set_way_to_south(Link::CUT);
        },
        holds_mail: true,
    },
    Fault {
        name: "round trip of 300 ms and 1 % of packets lost, the backup region gets all mail",
        begin: |world| {
            world.hide_south();
            world.set_link(Link { delay: Duration::from_millis(150), loss: 0.01, ..Link::DIRECT });
        },
        holds_mail: false,
    },
    Fault {
        name: "bucket of the primary region unreachable",
        begin: |world| world.isolate(&world.south_bucket.host),
        holds_mail: false,
    },
    Fault {
        name: "bucket of the backup region unreachable",
        begin: |world| world.isolate(&world.north_bucket.host),
        holds_mail: false,
    },
];
