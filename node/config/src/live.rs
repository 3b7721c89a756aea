//! The configuration of a running node. The parts of the node register how they follow from it. A change first
//! builds all of them, and replaces them only if none has failed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use sterna_storage_types::Live;
use tokio::sync::watch;

use super::catalogue::Scope;
use super::cluster_values::{ClusterValues, Values, flatten};
use super::error::ConfigErrors;
use super::layers::{self, over, usable};
use super::settings::Config;

/// Puts into force what a part has prepared.
pub type Commit = Box<dyn FnOnce() + Send>;

/// Takes the present and the next configuration, and prepares a part if it differs between them.
type Follower = Box<dyn Fn(&Config, &Config) -> anyhow::Result<Option<Commit>> + Send>;

/// The running configuration; cheap to clone. The functions that parts register must not call its methods, except
/// [`LiveConfig::current`]. They stay registered, so a part registers once.
#[derive(Clone)]
pub struct LiveConfig {
    path: Option<Arc<Path>>,
    current: watch::Sender<Arc<Config>>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The last file and the last values of the cluster that could be applied.
    file: Values,
    cluster: Values,
    /// The values with which the node has started.
    started: Values,
    awaiting_restart: Vec<String>,
    /// Where the path led before the last read.
    target: Option<PathBuf>,
    followers: Vec<Follower>,
}

impl LiveConfig {
    /// Returns a configuration without a file, for tests.
    pub fn fixed(config: Config) -> Self {
        Self { path: None, current: watch::Sender::new(Arc::new(config)), state: Arc::default() }
    }

    /// Reads the file, if there is one. `adapt` may make the node a trial copy or a promoted one, which it then stays.
    pub fn load(path: Option<&Path>, adapt: fn(Config) -> anyhow::Result<Config>) -> anyhow::Result<Self> {
        let target = target_of(path);
        let (config, file) = path.map(read).transpose()?.unwrap_or_default();
        let state = State { started: file.clone(), file, target, ..State::default() };
        Ok(Self {
            path: path.map(Arc::from),
            state: Arc::new(Mutex::new(state)),
            ..Self::fixed(adapt(config)?)
        })
    }

    /// Returns the configuration in force. Settings that need a restart have the values of the start.
    pub fn current(&self) -> Arc<Config> {
        self.current.borrow().clone()
    }

    /// Subscribes to the changes.
    pub fn subscribe(&self) -> watch::Receiver<Arc<Config>> {
        self.current.subscribe()
    }

    /// Returns a value that is computed again at each change.
    pub fn map<T: Send + Sync + 'static>(&self, compute: impl Fn(&Config) -> T + Send + 'static) -> Live<T> {
        self.derive(Config::clone, move |config| Ok(compute(config))).expect("the computation cannot fail")
    }

    /// Returns a value that is built again when its `input` differs, and otherwise keeps its state.
    pub fn derive<I: PartialEq, T: Send + Sync + 'static>(
        &self,
        input: impl Fn(&Config) -> I + Send + 'static,
        build: impl Fn(&Config) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<Live<T>> {
        // The lock keeps a change from falling between the first value and the registration.
        let mut state = self.state.lock();
        let live = Live::new(build(&self.current())?);
        let target = live.clone();
        state.followers.push(follower(input, move |config| {
            let value = build(config)?;
            let target = target.clone();
            Ok(Box::new(move || target.store(value)))
        }));
        Ok(live)
    }

    /// Calls `prepare` for each later configuration whose `input` differs.
    pub fn follow<I: PartialEq>(
        &self,
        input: impl Fn(&Config) -> I + Send + 'static,
        prepare: impl Fn(&Config) -> anyhow::Result<Commit> + Send + 'static,
    ) {
        self.state.lock().followers.push(follower(input, prepare));
    }

    /// Checks values before they are stored: as this node would run them, and also those that its file overrides.
    /// Returns the warnings that they add.
    pub fn check(&self, values: &ClusterValues) -> Result<Vec<String>, ConfigErrors> {
        let state = self.state.lock();
        let config = layers::parse(over(&usable(values), state.file.clone()))?;
        layers::parse(over(&state.file, usable(values)))?;
        let known = layers::parse(over(&state.cluster, state.file.clone())).unwrap_or_default().warnings();
        Ok(config.warnings().into_iter().filter(|warning| !known.contains(warning)).collect())
    }

    /// Applies the cluster's values. If the node `is_starting`, that includes those which need a restart. It blocks.
    ///
    /// If it fails, the values that do not fit the file stay as they were, and the others apply all the same. Otherwise
    /// the node would miss each later change, and might delete shared data by an outdated retention.
    pub fn apply(&self, values: &ClusterValues, is_starting: bool) -> anyhow::Result<()> {
        let mut state = self.state.lock();
        let file = state.file.clone();
        let wanted = ClusterValues(usable(values));
        let applied = self.change(&mut state, file.clone(), wanted.0.clone(), is_starting);
        let mut left = wanted.changed_keys(&ClusterValues(state.cluster.clone()));
        // One value may make room for another.
        for _ in 0..2 {
            left.retain(|key| {
                let mut next = ClusterValues(state.cluster.clone());
                next.copy_from(&wanted, std::slice::from_ref(key));
                self.change(&mut state, file.clone(), next.0, is_starting).is_err()
            });
        }
        applied
    }

    /// Reads the file again, and applies it. Changes nothing if it fails. It blocks.
    pub fn reload(&self) -> anyhow::Result<()> {
        // A pipe would now be empty.
        let Some(path) = self.path.as_deref().filter(|path| path.is_file() || !path.exists()) else {
            return Ok(());
        };
        self.state.lock().target = target_of(Some(path));
        let (_, file) = read(path)?;
        let mut state = self.state.lock();
        let cluster = state.cluster.clone();
        self.change(&mut state, file, cluster, false)
    }

    /// Returns whether the file's path is a symbolic link. Kubernetes replaces a ConfigMap by changing one.
    pub fn is_linked(&self) -> bool {
        self.path.as_deref().is_some_and(Path::is_symlink)
    }

    /// Returns whether the path leads to another file than it did at the last read. It blocks.
    pub fn is_replaced(&self) -> bool {
        target_of(self.path.as_deref()).is_some_and(|target| Some(target) != self.state.lock().target)
    }

    /// Returns the values of the file that the cluster could have too, in TOML and without secrets.
    pub fn in_file(&self) -> BTreeMap<String, String> {
        let values = layers::select(&self.state.lock().file, |setting| setting.scope == Scope::Cluster);
        ClusterValues(values).shown().into_iter().map(|(key, value)| (key, value.to_string())).collect()
    }

    /// Returns the keys of the changed settings that need a restart.
    pub fn awaiting_restart(&self) -> Vec<String> {
        self.state.lock().awaiting_restart.clone()
    }

    fn change(
        &self,
        state: &mut State,
        file: Values,
        cluster: Values,
        is_starting: bool,
    ) -> anyhow::Result<()> {
        let wanted = over(&file, cluster.clone());
        let (running, awaiting_restart) =
            layers::without_restart(if is_starting { &wanted } else { &state.started }, &wanted);
        if !awaiting_restart.is_empty() {
            // The next start must succeed too.
            layers::parse(wanted.clone())?;
        }
        let old = self.current();
        let mut new = layers::parse(running)?;
        new.resolve_paths(self.path.as_deref().and_then(Path::parent).unwrap_or(Path::new("")));
        if old.is_trial {
            new.confine_to_trial();
        } else if old.standby.is_promoted {
            new.use_own_bodies();
        }
        if new != *old {
            let commits = state.followers.iter().map(|follower| follower(&old, &new));
            commits.collect::<anyhow::Result<Vec<_>>>()?.into_iter().flatten().for_each(|commit| commit());
            self.current.send_replace(Arc::new(new));
        }
        if is_starting {
            state.started = wanted;
        }
        state.file = file;
        state.cluster = cluster;
        state.awaiting_restart = awaiting_restart;
        Ok(())
    }
}

fn follower<I: PartialEq>(
    input: impl Fn(&Config) -> I + Send + 'static,
    prepare: impl Fn(&Config) -> anyhow::Result<Commit> + Send + 'static,
) -> Follower {
    Box::new(move |old, new| (input(old) != input(new)).then(|| prepare(new)).transpose())
}

fn target_of(path: Option<&Path>) -> Option<PathBuf> {
    path?.canonicalize().ok()
}

/// Reads a file, which must be valid by itself.
fn read(path: &Path) -> anyhow::Result<(Config, Values)> {
    let (config, text) = Config::load_with_text(path)?;
    let table = text.parse().map_err(|error| ConfigErrors::of_toml(&text, &error).within(path))?;
    Ok((config, flatten(table)))
}

#[cfg(test)]
mod tests {
    use tempfile::NamedTempFile;

    use super::*;

    fn start(text: &str) -> (LiveConfig, NamedTempFile) {
        let file = NamedTempFile::new().expect("a file");
        std::fs::write(&file, text).expect("written");
        (LiveConfig::load(Some(file.path()), Ok).expect("valid"), file)
    }

    fn values(text: &str) -> ClusterValues {
        ClusterValues(flatten(text.parse().expect("TOML")))
    }

    #[test]
    fn file_wins_until_it_drops_its_value() {
        let (live, file) = start("[smtp]\nrecipients = 200");
        let limits = live.map(|config| (config.smtp.recipients, config.smtp.connections));
        live.apply(&values("smtp = { recipients = 300, connections = 7, of_later_release = 1 }"), false)
            .expect("valid");
        assert_eq!(*limits.load(), (200, 7));
        assert_eq!(live.in_file(), [("smtp.recipients".into(), "200".into())].into());
        std::fs::write(&file, "[smtp]\nrecipients = 1").expect("written");
        live.reload().expect_err("too few");
        assert_eq!(*limits.load(), (200, 7));
        std::fs::write(&file, "").expect("written");
        live.reload().expect("valid");
        assert_eq!(*limits.load(), (300, 7));
    }

    #[test]
    fn example_file_survives_combination() {
        let (live, _file) = start(include_str!("../../sterna.example.toml"));
        live.apply(&values("smtp.recipients = 300"), false).expect("valid");
        assert_eq!(*live.current(), Config::default());
    }

    #[test]
    fn file_with_failing_part_changes_nothing() {
        let (live, file) = start("");
        let first = live.map(|config| config.smtp.recipients);
        live.follow(|config| config.outbound.port, |_| anyhow::bail!("cannot be built"));
        std::fs::write(&file, "smtp.recipients = 300\noutbound.port = 26").expect("written");
        live.reload().expect_err("fails");
        assert_eq!((*first.load(), live.current().smtp.recipients), (1000, 1000));
        std::fs::write(&file, "smtp.recipients = 300").expect("written");
        live.reload().expect("the part is unchanged");
        assert_eq!(*first.load(), 300);
    }

    #[test]
    fn unfitting_value_holds_back_no_other() {
        let (live, _file) = start("limits.session_octets = 120_000_000");
        live.apply(&values("smtp.message_octets = 1_000_000"), false).expect("valid");
        let later = "smtp.message_octets = 100_000_000\naudit.days = 3650\n\
                     queue = { first_retry_seconds = 20_000, longest_retry_seconds = 30_000 }";
        live.apply(&values(later), false).expect_err("too large");
        let config = live.current();
        assert_eq!(
            [config.smtp.message_octets, config.audit.days, config.queue.first_retry_seconds],
            [1_000_000, 3650, 20_000]
        );
    }

    #[test]
    fn setting_that_needs_restart_keeps_its_value() {
        let (live, file) = start("search.index = true");
        live.apply(&values("queue.entries = 5"), true).expect("valid");
        live.apply(&values("queue.entries = 6"), false).expect("valid");
        std::fs::write(&file, "server.data = '/other'").expect("written");
        live.reload().expect("valid");
        assert_eq!((live.current().queue.entries, &live.current().server), (5, &Config::default().server));
        assert_eq!(live.awaiting_restart(), ["server.data", "queue.entries"]);
    }

    #[test]
    fn check_covers_overridden_values() {
        let (live, _file) = start("smtp.recipients = 200\nqueue.longest_retry_seconds = 400");
        assert!(live.check(&values("smtp.recipients = 1")).is_err());
        assert!(
            live.check(&values("queue = { first_retry_seconds = 500, longest_retry_seconds = 600 }"))
                .is_err()
        );
        let warnings = live.check(&values("filters.outgoing = true")).expect("valid");
        assert_eq!(warnings, ["filters.outgoing is ignored: no filter is set in [filters]"]);
    }

    #[test]
    fn trial_copy_stays_confined() {
        let confine = |mut config: Config| {
            config.confine_to_trial();
            Ok(config)
        };
        let live = LiveConfig::load(None, confine).expect("defaults");
        live.apply(&values("filters.spamd = { address = 'spam.example:783' }\nreports.send = true"), true)
            .expect("valid");
        assert!(live.current().filters.spamd.is_none() && !live.current().reports.send);
    }
}
