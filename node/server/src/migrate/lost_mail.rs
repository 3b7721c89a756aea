//! Lists the messages that the restore of a whole installation could not bring back.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use sterna_storage_bodies::Bucket;
use sterna_storage_transfer::backup::{BackupContents, SuspectObject};

/// Lost messages that are shown. The file has all.
const SHOWN_MESSAGES: usize = 20;

/// The messages whose bodies a restore could not read.
#[derive(Default)]
pub struct LostMail {
    /// Number of messages.
    pub messages: u64,
    /// Whether any of them was readable when the backup was made.
    pub is_backup_damaged: bool,
    /// The file that has a line for each of them. It exists only if there are any.
    pub file: PathBuf,
    /// Its first lines.
    pub first: Vec<String>,
}

impl LostMail {
    /// Name of the list in the data folder.
    pub const FILE: &str = "not-restored.txt";

    /// Reads the `suspects` in `bodies`, and writes the list into the folder `data`.
    pub(super) async fn list(
        backup: &BackupContents,
        bodies: &Bucket,
        suspects: &[SuspectObject],
        data: &Path,
    ) -> anyhow::Result<Self> {
        let mut lost = Self { file: data.join(Self::FILE), ..Self::default() };
        let file = File::create(&lost.file).with_context(|| format!("creating {}", lost.file.display()))?;
        let mut out = BufWriter::new(file);
        for suspect in suspects {
            for message in backup.lost_messages(bodies.clone(), suspect.name).await? {
                let line = format!("{}: {message}", suspect.name.path());
                writeln!(out, "{line}")?;
                lost.messages += 1;
                lost.is_backup_damaged |= !suspect.was_missing;
                if lost.first.len() < SHOWN_MESSAGES {
                    lost.first.push(line);
                }
            }
        }
        match lost.messages {
            0 => std::fs::remove_file(&lost.file)?,
            _ => out.into_inner()?.sync_all()?,
        }
        Ok(lost)
    }
}
