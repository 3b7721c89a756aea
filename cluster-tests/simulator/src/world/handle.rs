//! What the simulator's tasks use: time, machines, processes, faults of the network, and the record of the run.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures::executor::{LocalPool, LocalSpawner};
use futures::future::{Either, LocalBoxFuture, select};
use futures::task::LocalSpawnExt;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use sterna_simulator_wire::{Disk, Input};

use super::machine::{Clock, Machine, MachineId};
use super::network::{Event, Link};
use super::power_loss::{Damage, Unsynced};
use super::process::{ProcessId, Program};
use super::record::{Detail, Entry, Record};
use super::state::{Physics, State};

/// How often [`World::until`] tests its condition.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const SIGKILL: i32 = 9;
const SIGTERM: i32 = 15;

#[derive(Clone)]
pub(crate) struct World {
    state: Rc<RefCell<State>>,
    spawner: LocalSpawner,
}

impl World {
    /// Runs a task and all that it starts, until it ends or an invariant is broken. Returns the record and the time.
    pub(crate) fn run<F>(seed: u64, physics: Physics, main: impl FnOnce(Self) -> F) -> (Record, Duration)
    where
        F: Future<Output = ()> + 'static,
    {
        let mut pool = LocalPool::new();
        let world = Self { state: Rc::new(RefCell::new(State::new(seed, physics))), spawner: pool.spawner() };
        let has_ended = Rc::new(std::cell::Cell::new(false));
        let task = main(world.clone());
        let ends = has_ended.clone();
        world.spawn(async move {
            task.await;
            ends.set(true);
        });
        loop {
            pool.run_until_stalled();
            let mut state = world.state();
            if has_ended.get() || state.record.finding.is_some() || !state.step() {
                state.processes.iter_mut().for_each(|process| process.running = None);
                return (std::mem::take(&mut state.record), state.now());
            }
        }
    }

    pub(super) fn state(&self) -> RefMut<'_, State> {
        self.state.borrow_mut()
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.spawner.spawn_local(task).expect("the pool outlives its tasks");
    }

    /// Returns a new source of random numbers.
    pub(crate) fn random(&self) -> StdRng {
        StdRng::seed_from_u64(self.state().random.random())
    }

    pub(crate) fn now(&self) -> Duration {
        self.state().now()
    }

    pub(crate) async fn sleep(&self, duration: Duration) {
        let end = self.now() + duration;
        let mut is_registered = false;
        poll_fn(|context| {
            if self.now() >= end {
                return Poll::Ready(());
            }
            if !std::mem::replace(&mut is_registered, true) {
                self.state().network.events.add(end, Event::Wake(context.waker().clone()));
            }
            Poll::Pending
        })
        .await;
    }

    /// Returns `None` if the future takes longer than this.
    pub(crate) fn within<'a, T>(
        &'a self,
        limit: Duration,
        future: impl Future<Output = T> + 'a,
    ) -> LocalBoxFuture<'a, Option<T>> {
        let future = Box::pin(future);
        Box::pin(async move {
            match select(future, pin!(self.sleep(limit))).await {
                Either::Left((result, _)) => Some(result),
                Either::Right(_) => None,
            }
        })
    }

    pub(crate) async fn until(&self, mut condition: impl FnMut() -> bool) {
        while !condition() {
            self.sleep(POLL_INTERVAL).await;
        }
    }

    pub(crate) fn note(&self, detail: Detail, source: &str, text: impl Into<String>) {
        self.state().note(detail, source, text.into());
    }

    /// Returns the entries of the timeline after the first `count`.
    pub(crate) fn entries_after(&self, count: usize) -> Vec<Entry> {
        self.state().record.timeline[count..].to_vec()
    }

    pub(crate) fn count(&self, name: impl Into<String>) {
        *self.state().record.counts.entry(name.into()).or_default() += 1;
    }

    /// Ends the run with a finding.
    pub(crate) fn fail(&self, rule: &str, subject: &str, evidence: impl Into<String>) {
        self.state().fail(rule, subject, evidence.into());
    }

    pub(crate) fn add_machine(
        &self,
        name: &str,
        address: Ipv4Addr,
        site: usize,
        folder: PathBuf,
    ) -> MachineId {
        let mut state = self.state();
        let disk = Disk { sync_ns: state.physics.sync_time.as_nanos() as u64, ..Disk::default() };
        state.network.machines.push(Machine {
            name: name.into(),
            address,
            site,
            folder,
            has_power: true,
            clock: Clock::new(),
            missed_removals: BTreeMap::new(),
            disk,
            unsynced: Unsynced::default(),
        });
        MachineId(state.network.machines.len() - 1)
    }

    /// Borrows a machine. The borrow must end before the next call.
    pub(crate) fn machine(&self, id: MachineId) -> RefMut<'_, Machine> {
        RefMut::map(self.state(), |state| &mut state.network.machines[id.0])
    }

    pub(crate) fn name(&self, id: MachineId) -> String {
        self.machine(id).name.clone()
    }

    /// Lets a machine answer datagrams.
    pub(crate) fn answer_datagrams(
        &self,
        id: MachineId,
        responder: impl FnMut(&[u8]) -> Option<Vec<u8>> + 'static,
    ) {
        self.state().responder = Some((id, Box::new(responder)));
    }

    pub(crate) fn start(&self, machine: MachineId, program: &Program) -> ProcessId {
        self.state().start(machine, program)
    }

    /// Waits until a process has ended. Returns its status and the last line that it has printed.
    pub(crate) async fn wait_for(&self, id: ProcessId) -> (i32, String) {
        self.until(|| self.state().processes[id.0].status.is_some()).await;
        let process = &self.state().processes[id.0];
        (process.status.expect("has ended"), process.last_line.clone())
    }

    pub(crate) fn is_running(&self, machine: MachineId) -> bool {
        !self.state().processes_of(machine).is_empty()
    }

    fn each_process(&self, machine: MachineId, mut act: impl FnMut(&mut State, ProcessId)) {
        let mut state = self.state();
        state.processes_of(machine).into_iter().for_each(|id| act(&mut state, id));
    }

    pub(crate) fn kill(&self, machine: MachineId) {
        self.each_process(machine, |state, id| state.end(id, 128 + SIGKILL));
    }

    pub(crate) fn terminate(&self, machine: MachineId) {
        self.each_process(machine, |state, id| state.give(id, Input::Signal(SIGTERM)));
    }

    /// Pauses the processes that a machine has now, while a future runs.
    pub(crate) async fn pause(&self, machine: MachineId, during: impl Future<Output = ()>) {
        let paused = self.state().processes_of(machine);
        paused.iter().for_each(|id| self.state().processes[id.0].pauses += 1);
        during.await;
        let mut state = self.state();
        for id in paused {
            state.processes[id.0].pauses -= 1;
            let now = state.now();
            state.schedule(id, now);
        }
    }

    /// Ends a machine's processes, silences it until `has_power` is set again, and damages what it has not synced.
    pub(crate) fn cut_power(&self, id: MachineId, random: &mut StdRng) -> io::Result<Damage> {
        self.kill(id);
        self.state().network.cut_power(id);
        let machine = &mut *self.machine(id);
        machine.unsynced.lose(&machine.folder, random)
    }

    /// Makes all that a machine has written durable. This must precede a change of its files from outside.
    pub(crate) fn flush(&self, id: MachineId) {
        self.machine(id).unsynced = Unsynced::default();
    }

    pub(crate) fn change_disk(&self, id: MachineId, change: impl FnOnce(&mut Disk)) {
        change(&mut self.machine(id).disk);
        let disk = self.machine(id).disk;
        self.each_process(id, |state, process| state.give(process, Input::Disk(disk)));
    }

    /// Changes the link in one direction.
    pub(crate) fn change_link(&self, from: MachineId, to: MachineId, change: impl FnOnce(&mut Link)) {
        change(self.state().network.links.entry((from, to)).or_default());
    }

    pub(crate) fn connections_of(&self, machine: MachineId) -> Vec<u64> {
        self.state().network.connections_of(machine)
    }

    pub(crate) fn reset_connection(&self, connection: u64) {
        let mut state = self.state();
        state.network.reset(connection);
        state.pass_inputs_on();
    }

    pub(crate) fn slow_down_connection(&self, connection: u64, delay: Duration) {
        self.state().network.slow_down(connection, delay);
    }
}
