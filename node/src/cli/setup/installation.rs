//! Plans and makes the changes to this machine: the program, its user, the data folder, the configuration and the
//! systemd unit.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use sterna_node_config::{Config, cluster_key, data_folder};
use sterna_node_console::manual;
use sterna_node_operations::folder_access::SystemUser;
use sterna_storage_kv::durable_fs;

use super::configuration::AUTHORITY_FILE;
use super::report::Report;
use super::service::{SERVICE, Supervisor, find_program, run_program};
use crate::cli::config_file::DEFAULT_CONFIG;

const UNIT: &str = include_str!("../../../../helm/debian/sterna.service");
/// Folders of units. A new one goes into the first; packages use the others.
const UNIT_FOLDERS: [&str; 3] = ["/etc/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];
const PROGRAM_FILE: &str = "/usr/local/bin/sterna";
const MANUAL_FOLDER: &str = "/usr/local/share/doc/sterna/docs";
/// The only folder to which the unit lets the server write, apart from that of the key.
const DATA_FOLDER: &str = "/var/lib/sterna";
/// Services that would take the server's ports at the next boot.
const OTHER_MAIL_SERVERS: [&str; 6] = ["postfix", "exim4", "exim", "sendmail", "opensmtpd", "dovecot"];
/// Maximum size of the file of `--acme-authority`, in octets. All public CAs together take a quarter of it.
const AUTHORITY_FILE_OCTETS: u64 = 1 << 20;

/// A part of the installation.
pub(super) struct Step {
    name: &'static str,
    /// The file or folder, or the name of the user.
    object: PathBuf,
    /// `None` if the part exists.
    change: Option<Change>,
}

enum Change {
    /// Copies the program from this file.
    Program(PathBuf),
    /// Copies the manual from this folder.
    Manual(PathBuf),
    User,
    DataFolder,
    /// Creates the folder of the key, and this link to the key. The first start creates the key itself.
    KeyFolder(PathBuf),
    File(String),
    /// Appends to a file that has only comments.
    Append(String),
}

impl Step {
    fn new(name: &'static str, object: impl Into<PathBuf>, change: Option<Change>) -> Self {
        Self { name, object: object.into(), change }
    }

    pub(super) fn announce(&self, report: &mut Report) -> io::Result<()> {
        let action = match self.change {
            None => "keep",
            Some(Change::Append(_)) => "extend",
            Some(_) => "create",
        };
        report.step(self.name, action, &format!("{} {}", self.name, self.object.display()))
    }

    /// Adds to the text that the step writes.
    pub(super) fn extend(&mut self, more: &str) {
        if let Some(Change::File(text) | Change::Append(text)) = &mut self.change {
            *text += more;
        }
    }

    pub(super) fn apply(&self) -> anyhow::Result<()> {
        self.make_change().with_context(|| format!("creating the {} {}", self.name, self.object.display()))
    }

    fn make_change(&self) -> anyhow::Result<()> {
        let path = self.object.as_path();
        match &self.change {
            None => {}
            Some(Change::Program(source)) => {
                prepare_file(path)?;
                data_folder::create_program(path, &fs::read(source)?)?;
            }
            Some(Change::Manual(source)) => copy_folder(source, path)?,
            Some(Change::User) => {
                let shell = "/usr/sbin/nologin";
                run_program(
                    "useradd",
                    &["--system", "--user-group", "-d", DATA_FOLDER, "-s", shell, SERVICE],
                )?;
            }
            Some(Change::DataFolder) => {
                data_folder::make_folder(path)?;
                hand_over(path)?;
            }
            Some(Change::KeyFolder(link)) => {
                durable_fs::create_folder(durable_fs::parent(path))?;
                data_folder::make_folder(path)?;
                hand_over(path)?;
                cluster_key::link_outside(link)?;
                run_program("chown", &["-h", "sterna:", "--", &*link.to_string_lossy()])?;
            }
            Some(Change::File(text)) => {
                prepare_file(path)?;
                data_folder::create_public(path, text.as_bytes())?;
            }
            Some(Change::Append(text)) => {
                let mut file = OpenOptions::new().append(true).open(path)?;
                file.write_all(format!("\n{text}").as_bytes())?;
                file.sync_all()?;
            }
        }
        Ok(())
    }
}

/// Gives a folder to the server's user.
fn hand_over(folder: &Path) -> anyhow::Result<()> {
    run_program("chown", &["sterna:", "--", &*folder.to_string_lossy()])?;
    Ok(())
}

/// Copies a folder. The copies can be read by all, whatever the modes of the originals are.
fn copy_folder(source: &Path, target: &Path) -> io::Result<()> {
    fs::create_dir_all(target)?;
    for entry in fs::read_dir(source)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_dir() {
            copy_folder(&entry.path(), &target.join(entry.file_name()))?;
        } else if kind.is_file() {
            fs::write(target.join(entry.file_name()), fs::read(entry.path())?)?;
        }
    }
    Ok(())
}

/// Creates the folder of a new file. Fails if the name is taken, for example by a link.
fn prepare_file(path: &Path) -> anyhow::Result<()> {
    ensure!(path.symlink_metadata().is_err(), "it exists already");
    Ok(durable_fs::create_folder(durable_fs::parent(path))?)
}

/// Returns the steps for the program, the user, the data folder and the unit. Reports what prevents them.
pub(super) fn plan(
    config: &Config,
    supervisor: Supervisor,
    report: &mut Report,
) -> anyhow::Result<Vec<Step>> {
    let lacks_user = SystemUser::named(SERVICE).is_none();
    for program in supervisor.programs().iter().copied().chain(lacks_user.then_some("useradd")) {
        if let Err(error) = find_program(program) {
            report.problem(error.to_string());
        }
    }
    let mut steps = vec![
        program(report)?,
        Step::new("user", SERVICE, lacks_user.then_some(Change::User)),
        data(&config.server.data, supervisor, report),
    ];
    // The manual goes with the program, and before it: a later run that finds the program copies neither.
    if let Some(source) =
        manual::folder().filter(|folder| steps[0].change.is_some() && folder != Path::new(MANUAL_FOLDER))
    {
        steps.insert(0, Step::new("manual", MANUAL_FOLDER, Some(Change::Manual(source))));
    }
    steps.extend(key_folder(&config.server.data, report));
    steps.extend(unit(supervisor));
    let has_own_unit = steps.iter().any(|step| step.name == "unit" && step.change.is_none())
        || Path::new(UNIT_FOLDERS[0]).join("sterna.service.d").exists();
    if supervisor == Supervisor::Systemd && !has_own_unit && !config.server.data.starts_with(DATA_FOLDER) {
        report.problem(format!(
            "the service can write only to {DATA_FOLDER}: remove server.data, or allow it by ReadWritePaths in \
             /etc/systemd/system/sterna.service.d"
        ));
    }
    for name in OTHER_MAIL_SERVERS {
        if Path::new(UNIT_FOLDERS[0]).join(format!("multi-user.target.wants/{name}.service")).exists() {
            report.warn(format!(
                "{name} starts at boot, and may take the ports: run `systemctl disable {name}`"
            ))?;
        }
    }
    for step in steps.iter().filter(|step| step.change.is_some() && step.object.is_absolute()) {
        check_writable(&step.object, report);
    }
    Ok(steps)
}

/// Advises `sendmail` if the machine has none.
pub(super) fn advise_sendmail(report: &Report) -> io::Result<()> {
    if find_program("sendmail").is_ok() {
        return Ok(());
    }
    report.output.say(
        "\nThis machine has no sendmail, so the alerts of cron and other programs are lost. Install the package \
         sterna-sendmail: see docs/start/installation.md#mail-from-local-programs",
    )
}

/// Reports a path that even root cannot create, as on a read-only file system.
fn check_writable(path: &Path, report: &mut Report) {
    let Some(existing) = path.ancestors().find(|path| path.exists()) else { return };
    if let Err(error) = rustix::fs::access(existing, rustix::fs::Access::WRITE_OK) {
        report.problem(format!("cannot write {}: {error}", path.display()));
    }
}

fn program(report: &mut Report) -> anyhow::Result<Step> {
    let own = own_program()?;
    let Ok(installed) = find_program(SERVICE) else {
        return Ok(Step::new("program", PROGRAM_FILE, Some(Change::Program(own))));
    };
    if own != installed && digest(&own)? != digest(&installed)? {
        let path = installed.display();
        report.warn(format!("{path} differs from this program, and is kept: the server runs that one"))?;
    }
    Ok(Step::new("program", installed, None))
}

/// Returns the file of this process. A chroot may lack `/proc`, which names it.
fn own_program() -> anyhow::Result<PathBuf> {
    if let Ok(path) = std::env::current_exe() {
        return Ok(path);
    }
    let typed = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    if typed.is_file() { Ok(typed) } else { find_program(SERVICE) }
}

fn digest(path: &Path) -> anyhow::Result<blake3::Hash> {
    let mut hasher = blake3::Hasher::new();
    let read = File::open(path).and_then(|mut file| io::copy(&mut file, &mut hasher));
    read.with_context(|| format!("reading {}", path.display()))?;
    Ok(hasher.finalize())
}

/// An empty folder of root, such as a new volume, goes to the server's user. systemd also hands over one with data.
fn data(folder: &Path, supervisor: Supervisor, report: &mut Report) -> Step {
    let is_of_root = fs::metadata(folder).ok().is_none_or(|found| found.uid() == 0);
    let mut entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let is_empty = entries.all(|entry| entry.file_name() == "lost+found");
    if is_of_root && !is_empty && supervisor == Supervisor::Absent {
        let path = folder.display();
        report.problem(format!(
            "{path} belongs to root, but the server runs as the user {SERVICE}: start it yourself with \
             `sterna serve`, and repeat this command"
        ));
    }
    Step::new("folder", folder, (is_of_root && is_empty).then_some(Change::DataFolder))
}

/// Returns the step that keeps the key of a new installation outside its data folder.
fn key_folder(data: &Path, report: &mut Report) -> Option<Step> {
    let link = data.join("cluster.key");
    if link.symlink_metadata().is_ok() || data.join("metadata").exists() {
        return None;
    }
    let file = Path::new(cluster_key::OUTSIDE);
    if file.exists() {
        report.problem(format!(
            "{} is the key of an earlier installation: mount its data folder, or run `sterna backup restore --all`. \
             For a new installation, move the key's folder aside",
            file.display()
        ));
    }
    Some(Step::new("key folder", durable_fs::parent(file), Some(Change::KeyFolder(link))))
}

/// A chroot gets the unit too if it has systemd, because it may be booted later.
fn unit(supervisor: Supervisor) -> Option<Step> {
    let [own, packaged, older] = UNIT_FOLDERS.map(|folder| Path::new(folder).join("sterna.service"));
    if let Some(found) = [&own, &packaged, &older].into_iter().find(|path| path.exists()) {
        return Some(Step::new("unit", found.clone(), None));
    }
    let is_useful = supervisor == Supervisor::Systemd || find_program("systemctl").is_ok();
    is_useful.then(|| Step::new("unit", own, Some(Change::File(UNIT.to_owned()))))
}

/// Returns the step that writes `settings`, or that keeps the configuration if there are none.
pub(super) fn configuration(settings: Option<String>, report: &mut Report) -> Step {
    let path = Path::new(DEFAULT_CONFIG);
    if settings.is_some() {
        check_writable(path, report);
    }
    let change = if path.exists() { settings.map(Change::Append) } else { settings.map(Change::File) };
    Step::new("configuration", path, change)
}

/// Returns the step that copies the CA certificates in `source` to a place that the service can read.
pub(super) fn authority(source: &Path) -> anyhow::Result<Step> {
    let name = format!("--acme-authority {}", source.display());
    let mut text = String::new();
    let read =
        File::open(source).and_then(|file| file.take(AUTHORITY_FILE_OCTETS + 1).read_to_string(&mut text));
    read.with_context(|| name.clone())?;
    ensure!(text.len() as u64 <= AUTHORITY_FILE_OCTETS, "{name}: the file is larger than 1 MiB");
    ensure!(
        text.contains("BEGIN CERTIFICATE") && !text.contains("PRIVATE KEY"),
        "{name}: expected certificates in PEM, without a key"
    );
    let Ok(present) = fs::read_to_string(AUTHORITY_FILE) else {
        return Ok(Step::new("CA file", AUTHORITY_FILE, Some(Change::File(text))));
    };
    ensure!(
        present == text,
        "{name} differs from {AUTHORITY_FILE}, and setup overwrites nothing: remove that file"
    );
    Ok(Step::new("CA file", AUTHORITY_FILE, None))
}
