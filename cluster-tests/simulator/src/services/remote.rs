//! The mail server of all other domains. It records what it has accepted, and refuses recipients named `refused`.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Result, bail};
use rand::Rng;

use crate::world::{Detail, MachineId, Stream, World};

/// A copy that the server has stored for one recipient.
#[derive(Debug, Clone)]
pub(crate) struct Delivery {
    pub(crate) at: Duration,
    /// Empty for a report.
    pub(crate) sender: String,
    pub(crate) recipient: String,
    pub(crate) text: Rc<str>,
    /// Whether the connection was closed in place of the final reply.
    pub(crate) is_reply_lost: bool,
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
        stream.write("220 mail.remote.example\r\n");
        loop {
            let line = stream.line().await?;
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
                "RCPT" if defers => "451 4.3.0 not now",
                "RCPT" => {
                    recipients.push(address);
                    "250 2.1.5 ok"
                }
                "DATA" if recipients.is_empty() => "554 5.5.1 no recipients",
                "DATA" => {
                    let text = read_text(stream).await?;
                    let is_reply_lost = self.lost_replies.get() > 0 && random.random_bool(0.5);
                    for recipient in recipients.drain(..) {
                        let sender = sender.clone();
                        self.store(
                            world,
                            Delivery {
                                at: world.now(),
                                sender,
                                recipient,
                                text: text.clone(),
                                is_reply_lost,
                            },
                        );
                    }
                    if is_reply_lost {
                        bail!("the reply is lost");
                    }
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
        let lost = if delivery.is_reply_lost { ", and loses its reply" } else { "" };
        world.note(Detail::Clients, "remote", format!("stores {subject} for {}{lost}", delivery.recipient));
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
