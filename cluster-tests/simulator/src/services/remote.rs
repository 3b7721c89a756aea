//! The mail server of all other domains. It records what it has accepted, refuses recipients named `refused`,
//! and always defers those named `deferred`.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use anyhow::Result;
use rand::Rng;

use crate::world::{Detail, MachineId, Stream, World};

const SLOW_REPLY_SECONDS: Range<f64> = 0.2..8.0;

/// A copy that the server has stored for one recipient.
#[derive(Debug, Clone)]
pub(crate) struct Delivery {
    pub(crate) at: Duration,
    /// Empty for a report.
    pub(crate) sender: String,
    pub(crate) recipient: String,
    pub(crate) text: Rc<str>,
    pub(crate) from: MachineId,
    /// When the final reply was sent, if a further command has shown that the sender has read it.
    pub(crate) acknowledged: Option<Duration>,
}

#[derive(Default)]
pub(crate) struct Remote {
    pub(crate) deliveries: RefCell<Vec<Delivery>>,
    /// The numbers of faults that make it defer half of all mail, and lose half of its final replies.
    pub(crate) deferrals: Cell<u32>,
    pub(crate) lost_replies: Cell<u32>,
}

impl Remote {
    pub(crate) fn start(world: &World, machine: MachineId) -> Rc<Self> {
        let remote = Rc::new(Self::default());
        let shared = (world.clone(), remote.clone());
        Stream::serve(world, machine, 25, move |stream| {
            let (world, remote) = shared.clone();
            async move { remote.session(&world, &stream).await }
        });
        remote
    }

    async fn session(&self, world: &World, stream: &Stream) -> Result<()> {
        let mut random = world.random();
        let mut sender = String::new();
        let mut recipients = Vec::new();
        let mut replied: Option<(Range<usize>, Duration)> = None;
        stream.write("220 mail.remote.example\r\n");
        loop {
            let line = stream.line().await?;
            if let Some((stored, at)) = replied.take() {
                self.deliveries.borrow_mut()[stored].iter_mut().for_each(|it| it.acknowledged = Some(at));
            }
            let address = line.split(['<', '>']).nth(1).unwrap_or_default().to_owned();
            let defers = self.deferrals.get() > 0 && random.random_bool(0.5);
            let reply = match line.get(..4).unwrap_or_default() {
                "EHLO" => "250-mail.remote.example\r\n250-PIPELINING\r\n250 8BITMIME",
                "MAIL" => {
                    sender = address;
                    recipients.clear();
                    "250 2.1.0 ok"
                }
                "RCPT" if address.starts_with("refused@") => "550 5.1.1 no such user",
                "RCPT" if defers || address.starts_with("deferred@") => "451 4.3.0 not now",
                "RCPT" => {
                    recipients.push(address);
                    "250 2.1.5 ok"
                }
                "DATA" if recipients.is_empty() => "554 5.5.1 no recipients",
                "DATA" => {
                    let text = read_text(stream).await?;
                    let first = self.deliveries.borrow().len();
                    for recipient in recipients.drain(..) {
                        let sender = sender.clone();
                        let text = text.clone();
                        self.store(
                            world,
                            Delivery {
                                at: world.now(),
                                sender,
                                recipient,
                                text,
                                from: stream.peer(),
                                acknowledged: None,
                            },
                        );
                    }
                    let stored = first..self.deliveries.borrow().len();
                    if self.lost_replies.get() > 0 && random.random_bool(0.5) {
                        world.note(Detail::Clients, "remote", "closes in place of its reply");
                        return Ok(());
                    }
                    // Faults then meet claimed queue entries.
                    if random.random_bool(0.2) {
                        world.sleep(Duration::from_secs_f64(random.random_range(SLOW_REPLY_SECONDS))).await;
                    }
                    replied = Some((stored, world.now()));
                    "250 2.0.0 stored"
                }
                "QUIT" => "221 2.0.0 bye",
                _ => "250 2.0.0 ok",
            };
            stream.write(format!("{reply}\r\n"));
        }
    }

    fn store(&self, world: &World, delivery: Delivery) {
        let subject =
            delivery.text.lines().find_map(|line| line.strip_prefix("Subject: ")).unwrap_or_default();
        world.note(Detail::Clients, "remote", format!("stores {subject} for {}", delivery.recipient));
        self.deliveries.borrow_mut().push(delivery);
    }
}

async fn read_text(stream: &Stream) -> Result<Rc<str>> {
    stream.write("354 go on\r\n");
    let mut text = String::new();
    loop {
        match stream.line().await?.as_str() {
            "." => return Ok(text.into()),
            line => text.extend([line.strip_prefix('.').unwrap_or(line), "\r\n"]),
        }
    }
}
