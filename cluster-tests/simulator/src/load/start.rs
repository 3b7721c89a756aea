//! Starts and stops the clients.

use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use futures::future::select;
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom;

use super::company::{ACCOUNTS, Company};

/// After the end of the load, a client waits this long for its answer.
const CLOSING_TIME: Duration = Duration::from_secs(8);
const RUSHING_CLIENTS: usize = 3;
/// A rushing client sends at most this many messages in a row.
const RUSH_MESSAGES: usize = 15;

impl Company {
    /// Runs one action in a task of its own, which [`Self::close`] waits for.
    fn spawn(self: &Rc<Self>, action: impl AsyncFnOnce(&Rc<Self>, &mut StdRng) + 'static) {
        let this = self.clone();
        let mut random = self.it.world.random();
        self.clients.update(|clients| clients + 1);
        self.it.world.spawn(async move {
            let has_given_up = async {
                this.it.world.until(|| this.is_closed.get()).await;
                this.it.world.sleep(CLOSING_TIME).await;
            };
            select(pin!(action(&this, &mut random)), pin!(has_given_up)).await;
            this.clients.update(|clients| clients - 1);
        });
    }

    /// Repeats an action about once in `paces`. A failed action is no finding by itself: the ledger has its outcome.
    fn repeat<T>(self: &Rc<Self>, paces: f64, action: impl AsyncFn(&Rc<Self>, &mut StdRng) -> T + 'static) {
        self.spawn(async move |this, random| {
            while this.pause(random, paces).await {
                action(this, random).await;
            }
        });
    }

    pub(crate) fn open(self: &Rc<Self>) {
        // Senders do not wait for each other, so that a silent node does not end the load on the others.
        self.repeat(0.8, async |this, _| {
            this.spawn(async |this, random| {
                let node = this.it.nodes.iter().choose(random).expect("a node");
                this.send_in(random, node).await;
            })
        });
        self.repeat(2.5, async |this, _| this.spawn(async |this, random| this.send_out(random).await));
        for account in [ACCOUNTS[0], ACCOUNTS[2]] {
            self.repeat(0.5, async move |this, random| this.use_mail(random, account).await);
        }
        for index in 0..self.it.serving().count() {
            self.repeat(1.0, async move |this, random| this.probe(random, &this.it.nodes[index]).await);
        }
        if self.it.serving().any(|node| node.is_frontend) {
            self.repeat(4.0, async |this, random| this.read_after_other_node(random).await);
        }
        self.repeat(10.0, async |this, random| this.use_pop3(random).await);
        self.repeat(1.2, async |this, random| this.administer(random).await);
        self.repeat(0.8, async |this, _| {
            this.spawn(async |this, random| drop(this.use_calendars(random).await))
        });
        self.repeat(1.0, async |this, random| this.follow_any(random).await);
        if self.it.shape.periods.scrub_seconds.is_some() {
            self.repeat(0.6, async |this, random| this.read_during_damage(random).await);
        }
        for _ in 0..RUSHING_CLIENTS {
            self.spawn(async |this, random| this.rush(random).await);
        }
    }

    async fn rush(self: &Rc<Self>, random: &mut StdRng) {
        let it = &self.it;
        let is_rush = || it.world.now() < it.rush.get().0 && !self.is_closed.get();
        loop {
            it.world.until(|| is_rush() || self.is_closed.get()).await;
            if self.is_closed.get() {
                return;
            }
            let (_, target) = it.rush.get();
            let index = target.unwrap_or_else(|| random.random_range(0..it.nodes.len()));
            // A backup node that is cut off keeps each upload waiting, and would then get no mail to hold.
            let is_for_backup = target.is_some() && it.nodes[index].region != it.primary_region.get();
            if index < it.serving().count() && !is_for_backup && random.random_bool(0.55) {
                let mut left = 0..RUSH_MESSAGES;
                drop(
                    self.append_while(random, &it.nodes[index], || is_rush() && left.next().is_some()).await,
                );
            } else {
                self.spawn(async move |this, random| this.send_in(random, &this.it.nodes[index]).await);
            }
            it.world.sleep(Duration::from_millis(random.random_range(100..400))).await;
        }
    }

    /// Stops the clients, and waits until each has its answer or has given up.
    pub(crate) async fn close(&self) {
        self.is_closed.set(true);
        self.it.world.until(|| self.clients.get() == 0).await;
    }
}
