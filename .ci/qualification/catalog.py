"""All parts, and the cells of the table that each one fills. Tests are named as for .ci/pool."""

import os
from dataclasses import replace

from .model import FORMS, Amount, Part
from .steps import Step, Steps, chart_cases, chart_events
from .workspace import RELEASES

SIMULATION = "simulation"
FAULTS = "faults under load"
POWER_LOSS = "power loss"
PARTITIONS = "partitions under load"
MODELS = "random commands against a model"
IMPORTS = "interrupted imports"
MOVE = "move to FoundationDB"
SIMULATED_REGIONS = "two regions: simulation"
TAKEOVER = "two regions: takeover"
MERGE = "two regions: merge"
UPGRADES = {release: f"upgrade from {release} under load" for release in RELEASES}
# The rows below those of the tour.
ROWS = [SIMULATION, FAULTS, POWER_LOSS, PARTITIONS, MODELS, IMPORTS, MOVE, SIMULATED_REGIONS, TAKEOVER, MERGE, *UPGRADES.values()]
# The simulator runs neither a real FoundationDB nor Kubernetes. One server has no peers and no second region.
NOT_APPLICABLE = {
    *((row, form) for row in (SIMULATION, SIMULATED_REGIONS) for form in ("foundationdb", "helm")),
    *((row, "single") for row in (PARTITIONS, SIMULATED_REGIONS, TAKEOVER, MERGE)),
}

CLUSTER_FAULTS = "cluster_faults_lose_no_acknowledged_mail"
DATABASE_FAULTS = "foundationdb_faults_lose_no_acknowledged_mail"
UPGRADE_OF_ONE_SERVER = "upgrade_of_one_server_loses_no_mail"
IMAP_MODEL = Amount("STERNA_IMAP_MODEL_SECONDS", "s of IMAP", 30, 120)
JMAP_MODEL = Amount("STERNA_JMAP_MODEL_SECONDS", "s of JMAP", 30, 120)
KILLS = Amount("STERNA_KILLS", "kills", 20, 50)
GROUPWARE_MODEL = Amount("STERNA_GROUPWARE_MODEL_SECONDS", "s of calendars", 15, 60)
IMPORT_MESSAGES = Amount("STERNA_IMPORT_MESSAGES", "messages", 2000, 10_000)
LAST_RELEASE = list(RELEASES)[-1]
# The tests that need one certain release, besides the upgrades under load.
OF_RELEASE = {
    ("0.3", "single"): ["documents_stay_searchable_while_old_index_is_replaced"],
    ("1.0", "raft"): ["raft_node_refuses_to_start_beside_format_16", "old_node_that_returns_is_refused_until_upgraded"],
    ("1.0", "foundationdb"): [
        "foundationdb_node_refuses_to_start_beside_format_16",
        "fourth_release_refuses_foundationdb_that_serves_early",
        "servers_without_node_list_refuse_each_other",
    ],
    ("1.0", "single"): ["mail_scheduled_before_upgrade_follows_no_ended_forward", "upgrade_indexes_existing_departments"],
    (LAST_RELEASE, "raft"): [
        "downgrade_and_leader_last_upgrade_lose_no_mail",
        "going_back_to_copies_one_by_one_loses_no_mail",
        "upgrade_of_leader_first_loses_no_mail",
    ],
    (LAST_RELEASE, "single"): [
        "entries_of_other_release_stay_findable",
        "mail_imported_by_last_release_is_followed",
        "mail_that_last_release_has_restored_is_saved",
        "owner_deleted_by_other_release_leaves_no_rights",
        "upgrade_separates_accounts_with_one_login",
    ],
}
# The procedures of the manual that need two regions.
CHART_REGIONS = ["two regions", "stopped standby"]

# With a cluster file, the other tests of FoundationDB are skipped or use the test double. These use the real database.
ENGINE_TESTS = [
    "foundationdb::tests::conformance::conforms",
    "clusters_in_one_database_are_isolated",
    "ranges_across_stripes_match_a_sorted_map",
    "oversized_foundationdb_commits_return_too_large",
    "scan_outlives_its_version",
    "data_migrates_to_foundationdb_and_back",
    "move_goes_there_and_back_after_cancellations",
]
NODE_TESTS = [
    "foundationdb_server_delivers_and_reads_mail",
    "nodes_without_disks_need_only_the_secret",
    "one_node_cannot_change_the_secret",
    "backups_are_exact_incremental_and_restorable",
    "statistics_webhooks_and_lists_span_nodes",
    "transcripts_pass_on_foundationdb",
    "concurrent_rename_delete_and_append_take_turns",
    "cluster::views::",
    "maildrop_lock_holds_on_all_nodes",
    "node_without_disk_gets_rotated_key",
    "killed_rotation_loses_nothing_and_repeats",
    "nodes_settle_races_and_commit_largest_meeting",
    "sync_swaps_addresses_on_foundationdb",
    "scim_serves_users_and_groups_on_foundationdb",
]
MOVE_TESTS = [
    "move_to_foundationdb_survives_two_kills",
    "single_server_moves_to_foundationdb_and_back",
    "cluster_moves_to_raft_while_it_serves",
    "foundationdb::interrupted_move::",
]
# The tests that run in each browser.
BROWSER_TESTS = ["office_content_survives_each_way", "hostile_mail_runs_and_requests_nothing"]
BROWSERS = {"firefox": "Firefox", "webkit": "WebKitGTK"}


def cells(form: str, *rows: str) -> tuple[tuple[str, str], ...]:
    return tuple((row, form) for row in rows)


def fault_seconds(short: int, full: int) -> tuple[Amount, ...]:
    return (Amount("STERNA_ZERO_LOSS_SECONDS", "s", short, full),)


def simulations(steps: Steps) -> list[Part]:
    def part(name: str, title: str, seeds: str, share: float) -> Part:
        seconds = Amount("STERNA_SIMULATION_SECONDS", "s", 360, 5400, share)
        return Part(f"simulation-{name}", f"simulation of {title}", steps.simulation(seeds), 8 * share, amounts=(seconds,))

    return [
        replace(part("single", "one server", "--topology=server", 0.1), cells=cells("single", SIMULATION)),
        replace(part("raft", "three or five voters", "--topology=cluster", 0.3), cells=cells("raft", SIMULATION)),
        replace(part("regions", "two regions", "--topology=regions", 0.5), cells=cells("raft", SIMULATED_REGIONS)),
        part("double", "nodes on FoundationDB's test double", "--topology=foundationdb", 0.1),
        part("administration", "what administrators do, until all deadlines have passed", "--administration", 0.3),
    ]


def soak(steps: Steps) -> list[Part]:
    def faults(*names: str) -> Step:
        return steps.tests(CLUSTER_FAULTS, variables={"STERNA_ZERO_LOSS_FAULTS": ",".join(names)})

    power_loss = faults("majority loses its power at once", "all lose their power at once")
    partitions = faults("leader cut off", "follower cut off", "leader hears nobody", "leader heard by nobody")
    models = steps.tests("random_commands_match_naive_account", "access::jmap_model::", "groupware::model::")
    takeovers = steps.tests("lost_region_is_replaced_without_loss", "witness_replaces_lost_region")
    merges = steps.tests("random_gaps_lose_no_mail_or_revocation", "random_destructions_lose_no_acknowledged_mail")
    return [
        Part("soak-kills", "one server is killed under load", steps.tests("durability::kills::"), 1,
             cells("single", FAULTS), (KILLS,)),
        Part("soak-disk", "one data folder loses its power", steps.tests("disk::power_loss::"), 1,
             cells("single", POWER_LOSS), (Amount("STERNA_POWER_LOSS_SEEDS", "seeds", 240, 1000),)),
        Part("soak-faults", "three voters under load, with random faults", steps.tests(CLUSTER_FAULTS), 5,
             cells("raft", FAULTS), fault_seconds(240, 1800)),
        Part("soak-power", "three voters lose their power", power_loss, 1.5, cells("raft", POWER_LOSS), fault_seconds(40, 300)),
        Part("soak-partitions", "three voters are cut off from each other", partitions, 2.5,
             cells("raft", PARTITIONS), fault_seconds(100, 600)),
        Part("soak-models", "IMAP, JMAP and calendars against models", models, 1, cells("raft", MODELS),
             (IMAP_MODEL, JMAP_MODEL, GROUPWARE_MODEL)),
        Part("soak-imports", "imports from Dovecot and hMailServer", steps.tests("import::mail::", "import::hmailserver::"), 2,
             cells("single", IMPORTS) + cells("raft", IMPORTS), (IMPORT_MESSAGES,)),
        Part("soak-company", "a company moves in from Postfix, Dovecot and Radicale, and a wave goes back",
             steps.tests("company_moves_in_waves_while_it_works"), 8, cells("single", IMPORTS),
             (Amount("STERNA_COMPANY_ACCOUNTS", "accounts", 200, 200),)),
        Part("soak-takeover", "a region is lost, with and without a witness", takeovers, 5, cells("raft", TAKEOVER),
             (Amount("STERNA_TWO_REGIONS_SECONDS", "s without a witness", 60, 1200),
              Amount("STERNA_FAILOVER_SECONDS", "s with a witness", 60, 1200))),
        Part("soak-merge", "promotions after random faults, and merges", merges, 1.5, cells("raft", TAKEOVER, MERGE),
             (Amount("STERNA_MERGES", "merges", 4, 50), Amount("STERNA_DESTRUCTIONS", "destructions", 4, 50))),
    ]


def upgrades(steps: Steps) -> list[Part]:
    tests = {
        "single": [UPGRADE_OF_ONE_SERVER],
        "raft": ["upgrade_of_stopped_cluster_loses_no_mail", "earlier_releases_cannot_join"],
        "foundationdb": [UPGRADE_OF_ONE_SERVER, "database_of_earlier_release_opens_and_gets_stripes"],
    }
    parts = []
    for release, row in reversed(UPGRADES.items()):
        for form, filters in tests.items():
            # Only the last release runs beside this one, and the refusals of 1.0 need it too.
            common = [] if (release, form) == (LAST_RELEASE, "raft") else filters
            step = steps.from_release(release, steps.tests(*common, *OF_RELEASE.get((release, form), [])))
            if release == "1.0" and form != "single":
                step = steps.from_release(LAST_RELEASE, step)
            title = f"upgrade from {release}: {'one server on FoundationDB' if form == 'foundationdb' else FORMS[form]}"
            part = Part(f"upgrade-{release}-{form}", title, step, 3 if form == "raft" else 0.5, cells(form, row))
            parts.append(on_database(steps, part) if form == "foundationdb" else part)
    title = f"upgrade from {LAST_RELEASE}: Helm"
    step = steps.chart(["rolling upgrade"], LAST_RELEASE)
    return [*parts, Part(f"upgrade-{LAST_RELEASE}-helm", title, step, 3, cells("helm", UPGRADES[LAST_RELEASE]), resource="kubernetes")]


def helm(steps: Steps) -> list[Part]:
    """Together, these parts are `chart-test --all`."""
    cases = [name for name in chart_cases() if name not in CHART_REGIONS]
    parts = [
        Part("helm-faults", "lost pods, volumes and machines under load", steps.chart(chart_events()), 10, cells("helm", FAULTS)),
        Part("helm-regions", "two regions on Kubernetes", steps.chart(CHART_REGIONS), 8, cells("helm", TAKEOVER, MERGE)),
        Part("helm-manual", "the manual's procedures on Kubernetes", steps.chart(cases), 10),
    ]
    return [replace(part, resource="kubernetes") for part in parts]


def on_database(steps: Steps, part: Part, is_disturbed: bool = False) -> Part:
    obstacle = "" if steps.database else "it needs --cluster-file"
    return replace(part, run=steps.on_database(part.run, is_disturbed), resource="database", obstacle=obstacle)


def foundationdb(steps: Steps) -> list[Part]:
    form = "foundationdb"
    moved = tuple((MOVE, source) for source in ("single", "raft", form))
    parts = [
        Part("foundationdb-engine", "the storage engine on FoundationDB", steps.tests(*ENGINE_TESTS), 1),
        Part("foundationdb-nodes", "tests of whole servers on FoundationDB", steps.tests(*NODE_TESTS), 2),
        Part("foundationdb-models", "IMAP and calendars against models",
             steps.tests("random_commands_match_model_on_foundationdb", "groupware::model::"), 1,
             cells(form, MODELS), (IMAP_MODEL, GROUPWARE_MODEL)),
        Part("foundationdb-imports", "an import is killed", steps.tests("import::mail::killed_import_continues_without_duplicates"), 1,
             cells(form, IMPORTS), (IMPORT_MESSAGES,)),
        Part("foundationdb-standby", "a standby takes over", steps.tests("standby_copies_bodies_and_takes_over"), 0.5,
             cells(form, TAKEOVER)),
        Part("foundationdb-move", "moves to FoundationDB and back", steps.tests(*MOVE_TESTS), 3,
             moved, (Amount("STERNA_MOVE_ACCOUNTS", "accounts", 4, 200),)),
    ]
    faults = Part("foundationdb-faults", "three nodes under load, with faults of nodes and of the database",
                  steps.tests(DATABASE_FAULTS), 4, cells(form, FAULTS), fault_seconds(180, 1800))
    partitions = Part("foundationdb-partitions", "three nodes under load, with partitions of the database's network",
                      steps.with_partitions(steps.tests(DATABASE_FAULTS)), 6, cells(form, PARTITIONS), fault_seconds(300, 1800))
    return [*(on_database(steps, part) for part in (*parts, partitions)), on_database(steps, faults, is_disturbed=True)]


def contents(steps: Steps) -> list[Part]:
    """Returns the parts that check what the program consists of."""
    return [
        Part("allocator", "the settings of the allocator", steps.tests("allocator_keeps_freed_memory_briefly_in_few_arenas"), 0.1),
        Part("advisories-crates", "security advisories on crates", steps.advisories("crates"), 0.5),
        Part("advisories-npm", "security advisories on the pages' libraries", steps.advisories("npm"), 0.5),
    ]


def tours(steps: Steps) -> list[Part]:
    features = steps.features().values()
    single, raft, database, chart = (
        Part(f"tour-{form}", f"all features: {heading}", steps.tour(form), 4 if form == "helm" else 2, cells(form, *features))
        for form, heading in FORMS.items()
    )
    return [single, raft, on_database(steps, database), replace(chart, resource="kubernetes")]


def browsers(steps: Steps) -> list[Part]:
    tests = steps.tests(*BROWSER_TESTS)
    return [
        Part(f"browser-{engine}", f"office content and hostile mail in {name}", steps.in_browser(engine, tests), 4)
        for engine, name in BROWSERS.items()
    ]


def thorough(steps: Steps) -> list[Part]:
    return [Part("thorough", "all tests, with those that CI leaves out", steps.all_tests, 65)]


def benchmarks(steps: Steps) -> list[Part]:
    return [Part("benchmarks", "the benchmarks and examples compile, and the brief ones run", steps.benchmarks, 6)]


def with_builds(steps: Steps) -> list[Part]:
    """Returns the parts that compile the workspace once more."""
    return [
        Part("fuzz", "fuzzing", steps.fuzz, 2, amounts=(Amount("STERNA_FUZZ_SECONDS", "s for each target", 20, 120),)),
        Part("planted", "the simulator finds each planted bug", steps.planted_bugs, 90),
        Part("readme", "`cargo test` without optimizations", steps.readme, 20),
        Part("doc", "the links in the code's documentation", steps.documentation, 5),
    ]


def with_checks(steps: Steps) -> list[Part]:
    """Returns the parts that use a debug build with openraft's checks of its own state."""
    def at_full_load(test: str) -> Step:
        return steps.tests(test, variables={"STERNA_ZERO_LOSS_PACE_MS": os.environ.get("STERNA_ZERO_LOSS_PACE_MS", "0")}, is_checked=True)

    modules = [f"durability::{module}::" for module in ("clocks", "kills", "moving", "old_copies", "released", "restart")]
    modules += ["import::mail::", "import::hmailserver::", "access::jmap_model::", "groupware::model::"]
    upgrade = steps.tests("durability::upgrade", is_checked=True)
    for release in RELEASES:
        upgrade = steps.from_release(release, upgrade)
    return [
        Part("openraft-units", "openraft's checks: unit tests", steps.checked_raft_tests, 2),
        Part("openraft-faults", "openraft's checks: faults at full load", at_full_load(CLUSTER_FAULTS), 3, amounts=fault_seconds(60, 600)),
        Part("openraft-double", "faults at full load on FoundationDB's test double", at_full_load(DATABASE_FAULTS), 3,
             amounts=fault_seconds(60, 600)),
        Part("openraft-others", "openraft's checks: restarts, imports and models", steps.tests(*modules, is_checked=True), 6,
             amounts=(KILLS, IMPORT_MESSAGES, JMAP_MODEL, GROUPWARE_MODEL)),
        Part("openraft-upgrades", "openraft's checks: upgrades", upgrade, 8),
    ]


def all_parts(steps: Steps) -> list[Part]:
    """Returns the parts in the order in which they run."""
    groups = (contents, tours, browsers, upgrades, helm, foundationdb, soak, simulations, thorough, benchmarks, with_builds,
              with_checks)
    return [part for group in groups for part in group(steps)]
