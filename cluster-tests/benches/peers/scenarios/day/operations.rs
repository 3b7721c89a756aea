//! The commands of each operation.

use anyhow::Result;
use rand::rngs::SmallRng;
use rand::{Rng as _, SeedableRng as _};

use super::clients::Clients;
use super::internet::Stranger;
use super::plan::{DeskWork, Job, Operation, WebWork};
use crate::client::imap::Imap;
use crate::client::office_mail::Shape;
use crate::client::smtp::Smtp;
use crate::client::text::random;
use crate::client::wire::Wire;

const LIST: &str = "LIST \"\" \"*\" RETURN (STATUS (MESSAGES UNSEEN UIDNEXT HIGHESTMODSEQ))";
const HEADER: &str = "(UID FLAGS RFC822.SIZE BODY.PEEK[HEADER.FIELDS (From To Subject Date Message-ID)])";
const DELETE: &str = "+FLAGS.SILENT (\\Deleted)";
/// Most messages in one APPEND.
const APPEND_MESSAGES: usize = 200;

impl Clients<'_> {
    pub(super) fn perform(&self, job: &Job) -> Result<()> {
        let random = &mut SmallRng::seed_from_u64(job.seed);
        match job.operation {
            Operation::Incoming(_) => self.deliver(&job.recipients, Shape::nth(job.number, random), random),
            Operation::Submit => self.submit(job, random),
            Operation::Phone | Operation::SmallPhone => self.phone(job.user),
            Operation::Desk(work) => self.at_desk(job.user, |imap| self.desk_work(work, imap, random)),
            Operation::Web(work) => self.in_browser(job.user, |jmap| match work {
                WebWork::Sync => jmap.sync(),
                WebWork::Page => jmap.show_inbox(),
                WebWork::Search => jmap.search(self.library.seldom_word(random)),
            }),
        }
    }

    /// Sends a message from another server, over a connection of its own with TLS.
    pub(super) fn deliver(&self, recipients: &[usize], shape: Shape, random: &mut SmallRng) -> Result<()> {
        let stranger = Stranger::any(random);
        let to: Vec<_> = recipients.iter().map(|user| self.address(*user)).collect();
        let message = self.library.office(&stranger.address(), &to, shape, random);
        let wire = Wire::connect_from(stranger.source(), self.entrance(random.random::<u16>().into()).mx)?;
        let mut smtp = Smtp::over(wire, &stranger.host())?.start_tls(&self.tls)?;
        smtp.send_from(&stranger.address(), &to, &message)?;
        smtp.quit()
    }

    fn submit(&self, job: &Job, random: &mut SmallRng) -> Result<()> {
        let from = self.address(job.user);
        let to = [job
            .recipients
            .first()
            .map_or_else(|| Stranger::any(random).address(), |user| self.address(*user))];
        let message = self.library.office(&from, &to, Shape::nth(job.number, random), random);
        let mut smtp =
            Smtp::over(self.connect(job.user, self.entrance(job.user).submissions)?, "desk.example.test")?;
        smtp.authenticate(&from, &self.password)?;
        smtp.send_from(&from, &to, &message)?;
        smtp.quit()?;
        self.at_desk(job.user, |imap| imap.append("Sent (\\Seen)", &[message]))
    }

    fn phone(&self, user: usize) -> Result<()> {
        let imap = &mut self.log_in(user)?;
        imap.command(LIST)?;
        imap.select("INBOX")?;
        on_newest(imap, 1_000, "FETCH", "(UID FLAGS)")?;
        on_newest(imap, 5, "FETCH", "(UID ENVELOPE BODYSTRUCTURE)")?;
        on_newest(imap, 1, "FETCH", "(BODY.PEEK[]<0.32768>)")?;
        imap.command("LOGOUT")
    }

    fn desk_work(&self, work: DeskWork, imap: &mut Imap, random: &mut SmallRng) -> Result<()> {
        match work {
            DeskWork::ReadNew => {
                on_newest(imap, 1, "FETCH", HEADER)?;
                on_newest(imap, 1, "FETCH", "(BODY.PEEK[])")
            }
            DeskWork::ReadOld => on_any(imap, "FETCH", "(BODY.PEEK[])", random),
            DeskWork::Flag => {
                let flags = ["FLAGS (\\Seen)", "FLAGS (\\Seen \\Answered)", "FLAGS (\\Seen \\Flagged)"];
                on_any(imap, "STORE", flags[random.random_range(0..flags.len())], random)
            }
            DeskWork::Move => on_any(imap, "MOVE", if random.random() { "Archive" } else { "Trash" }, random),
            DeskWork::Junk => on_newest(imap, 1, "MOVE", "Junk"),
            DeskWork::Expunge => {
                on_any(imap, "STORE", DELETE, random)?;
                imap.command("EXPUNGE")
            }
            DeskWork::List => imap.command(LIST),
            DeskWork::OtherFolder => {
                imap.select("Archive")?;
                on_newest(imap, 1_000, "FETCH", "(UID FLAGS)")?;
                imap.select("INBOX").map(drop)
            }
            DeskWork::Search => {
                imap.command(&format!("UID SEARCH TEXT {}", self.library.seldom_word(random)))
            }
        }
    }

    /// Adds old mail to an active account: appends `count` messages of 1 kB to INBOX, marks most as read, copies
    /// all into each of `folders`, archives a fifth, and expunges a twentieth. Returns how many messages the
    /// account has gained.
    pub(super) fn add_old_mail(&self, user: usize, count: usize, folders: &[&str]) -> Result<u64> {
        let random = &mut random(0);
        let to = [self.address(user)];
        let message = |_| {
            self.library.office(
                &Stranger::any(random).address(),
                &to,
                Shape::text(random.random_range(3..13)),
                random,
            )
        };
        let messages: Vec<_> = (0..count).map(message).collect();
        self.at_desk(user, |imap| {
            let first = imap.exists as usize + 1;
            let part = |percent: usize| format!("{first}:{}", first + (count * percent).div_ceil(100) - 1);
            let at_once = if imap.can("MULTIAPPEND")? { APPEND_MESSAGES } else { 1 };
            messages.chunks(at_once).try_for_each(|some| imap.append("INBOX", some))?;
            imap.command("NOOP")?;
            imap.command(&format!("STORE {} +FLAGS.SILENT (\\Seen)", part(90)))?;
            folders.iter().try_for_each(|folder| imap.command(&format!("COPY {} {folder}", part(100))))?;
            imap.command(&format!("MOVE {} Archive", part(20)))?;
            let expunged: Vec<_> = (0..count / 20).map(|number| (first + number * 16).to_string()).collect();
            if !expunged.is_empty() {
                imap.command(&format!("STORE {} {DELETE}", expunged.join(",")))?;
                imap.command("EXPUNGE")?;
            }
            Ok((count * (1 + folders.len()) - expunged.len()) as u64)
        })
    }

    /// Creates those of the folders that an active account lacks.
    pub(super) fn create_folders(&self, user: usize, folders: &[&str]) -> Result<()> {
        self.at_desk(user, |imap| {
            folders.iter().try_for_each(|folder| {
                imap.count(folder).map(drop).or_else(|_| imap.command(&format!("CREATE {folder}")))
            })
        })
    }
}

/// Runs a command on the newest messages, unless the mailbox is empty.
fn on_newest(imap: &mut Imap, count: u64, verb: &str, rest: &str) -> Result<()> {
    match imap.exists {
        0 => Ok(()),
        last => imap.command(&format!("{verb} {}:{last} {rest}", last.saturating_sub(count) + 1)),
    }
}

/// Runs a command on a random message, unless the mailbox is empty.
fn on_any(imap: &mut Imap, verb: &str, rest: &str, random: &mut SmallRng) -> Result<()> {
    match imap.exists {
        0 => Ok(()),
        last => imap.command(&format!("{verb} {} {rest}", random.random_range(1..=last))),
    }
}
