//! One fault while it lasts, and the choices that all kinds make.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use rand::distr::uniform::{SampleRange, SampleUniform};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};

use crate::installation::{Installation, Node};
use crate::plan::Fault;

const RUSH_TIME: Duration = Duration::from_millis(1_200);

pub(super) struct Strike {
    pub(super) it: Rc<Installation>,
    pub(super) fault: Fault,
    pub(super) random: RefCell<StdRng>,
    /// Set when a disturbance must end before its time.
    pub(super) is_cut_short: Rc<Cell<bool>>,
    /// The index of the node that it must hit: one that has begun a new phase, or that gets its rush.
    pub(super) aim: Option<usize>,
    /// Set if it is the only fault of its run. It then lasts this long, and hits one node or link.
    pub(super) quiet_time: Option<Duration>,
}

pub(super) fn names(nodes: &[&Node]) -> String {
    nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(" ")
}

impl Strike {
    pub(super) fn new(it: &Rc<Installation>, fault: &Fault) -> Self {
        Self {
            it: it.clone(),
            fault: fault.clone(),
            random: StdRng::seed_from_u64(fault.seed).into(),
            is_cut_short: Rc::default(),
            aim: None,
            quiet_time: None,
        }
    }

    pub(super) fn tell(&self, text: impl AsRef<str>) {
        let source = format!("fault {}", self.fault.number);
        self.it.tell(&source, format!("{}: {}", self.fault.kind.name(), text.as_ref()));
    }

    pub(super) fn chance(&self, probability: f64) -> bool {
        self.random.borrow_mut().random_bool(probability)
    }

    pub(super) fn among<T: SampleUniform>(&self, range: impl SampleRange<T>) -> T {
        self.random.borrow_mut().random_range(range)
    }

    pub(super) fn one_of<T: Copy>(&self, choices: &[T]) -> T {
        *choices.choose(&mut *self.random.borrow_mut()).expect("a choice")
    }

    pub(super) fn seconds(&self, range: std::ops::Range<f64>) -> Duration {
        Duration::from_secs_f64(self.among(range))
    }

    /// Returns a time that is shorter than an election, shorter than a lease, or longer.
    pub(super) fn duration(&self) -> Duration {
        let (least, most) = self.one_of(&[(0.05, 2.0), (0.05, 2.0), (2.0, 15.0), (2.0, 15.0), (15.0, 60.0)]);
        self.quiet_time.unwrap_or(self.seconds(least..most))
    }

    /// Waits for a time, unless the fault is cut short.
    pub(super) async fn wait(&self, duration: Duration) {
        self.it.world.within(duration, self.it.world.until(|| self.is_cut_short.get())).await;
    }

    /// Announces a fault, and waits while it lasts.
    pub(super) async fn last(&self, what: impl AsRef<str>) {
        let duration = self.duration();
        self.tell(format!("{} for {:.1} s", what.as_ref(), duration.as_secs_f64()));
        self.wait(duration).await;
    }

    pub(super) fn node(&self) -> &Node {
        &self.it.nodes[self.aim.unwrap_or_else(|| self.among(0..self.it.nodes.len()))]
    }

    /// Lets clients send mail as fast as they can, to one node or to any. Returns in the middle of that time.
    pub(super) async fn rush(&self, node: Option<usize>) {
        self.it.rush.set((self.it.world.now() + RUSH_TIME, node));
        self.it.world.sleep(RUSH_TIME / 2).await;
    }

    /// Returns one node, or sometimes its whole region.
    pub(super) fn victims(&self) -> Vec<&Node> {
        let node = self.node();
        if self.chance(0.2) && self.quiet_time.is_none() { self.it.region(node.region) } else { vec![node] }
    }

    /// Returns a node of the primary region for a command.
    pub(super) fn console(&self) -> &Node {
        self.it.any_primary(&mut self.random.borrow_mut())
    }
}
