//! Starts and ends processes, gives them their turns, and carries out what they report.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::net::SocketAddrV4;
use std::time::Duration;

use rand::Rng;
use sterna_simulator_wire::{Input, Octets, Output, Start, Turn};

use super::machine::MachineId;
use super::network::{Event, Listener, Owner, Segment};
use super::process::{Process, ProcessId, Program, Running};
use super::record::Detail;
use super::state::State;
use super::watchdog::PATIENCE;

impl State {
    /// Handles the next event. Returns `false` if there is none.
    pub(super) fn step(&mut self) -> bool {
        match self.network.events.next() {
            None => return false,
            Some(Event::Wake(waker)) => waker.wake(),
            Some(Event::Turn(process)) => self.run_turn(process),
            Some(Event::Arrival(end)) => self.network.arrive(end),
            Some(Event::Input(process, input)) => self.give(process, input),
        }
        self.pass_inputs_on();
        self.check_progress("the run");
        true
    }

    fn check_progress(&mut self, name: &str) {
        if !self.watchdog.advance(self.now()) {
            let evidence = format!("{name} needs more than {PATIENCE:?} for one simulated second");
            self.fail("a run makes no progress", name, evidence);
        }
    }

    pub(super) fn pass_inputs_on(&mut self) {
        for (process, input, end) in std::mem::take(&mut self.network.inputs) {
            if let (Input::Incoming { socket, .. }, Some(end)) = (&input, end) {
                self.processes[process.0].sockets.insert(*socket, end);
            }
            self.give(process, input);
        }
    }

    pub(super) fn start(&mut self, machine: MachineId, program: &Program) -> ProcessId {
        let running =
            Running::start(&self.network.machines[machine.0].folder, program).expect("the program starts");
        self.processes.push(Process {
            machine,
            running: Some(running),
            status: None,
            inputs: Vec::new(),
            next_turn: None,
            tick_offset_ns: self.random.random::<u32>().into(),
            pauses: 0,
            sockets: BTreeMap::new(),
            line: Vec::new(),
            last_line: String::new(),
        });
        let id = ProcessId(self.processes.len() - 1);
        self.begin_program(id);
        id
    }

    fn begin_program(&mut self, id: ProcessId) {
        let machine = &self.network.machines[self.processes[id.0].machine.0];
        let start = Start {
            seed: self.random.random(),
            address: machine.address,
            processors: self.physics.processors,
            preemption: self.physics.preemption,
            stalls: self.physics.stalls,
        };
        for input in [Input::Start(start), Input::Disk(machine.disk)] {
            self.give(id, input);
        }
    }

    /// Adds an input to a process's next turn.
    pub(super) fn give(&mut self, id: ProcessId, input: Input) {
        if self.processes[id.0].running.is_some() {
            self.processes[id.0].inputs.push(input);
            self.schedule(id, self.now());
        }
    }

    /// Gives a process a turn at its first tick after this time, unless it has an earlier one.
    pub(super) fn schedule(&mut self, id: ProcessId, at: Duration) {
        let tick_ns = self.physics.tick.as_nanos() as u64;
        let at_ns = at.max(self.now()).as_nanos() as u64;
        let process = &mut self.processes[id.0];
        let at = Duration::from_nanos(at_ns + tick_ns - (at_ns + process.tick_offset_ns) % tick_ns);
        if process.next_turn.is_none_or(|(planned, _)| at < planned) {
            process.next_turn.into_iter().for_each(|key| self.network.events.cancel(key));
            process.next_turn = Some(self.network.events.add(at, Event::Turn(id)));
        }
    }

    fn run_turn(&mut self, id: ProcessId) {
        let now = self.now();
        let process = &mut self.processes[id.0];
        process.next_turn = None;
        let Some(running) = process.running.as_mut().filter(|_| process.pauses == 0) else { return };
        let machine = &self.network.machines[process.machine.0];
        let turn = Turn {
            monotonic_ns: machine.clock.monotonic(now).as_nanos() as u64,
            wall_offset_ns: machine.clock.wall_offset_ns(),
            inputs: std::mem::take(&mut process.inputs),
        };
        let report = match running.run(&turn, &self.watchdog) {
            Ok(report) => report,
            Err(status) => {
                let name = machine.name.clone();
                self.check_progress(&name);
                return self.fail("a process crashes", &name, format!("{name}: {status}"));
            }
        };
        (now, id.0, report.wake_ns).hash(&mut self.record.hash);
        if let Some(wake) = report.wake_ns.map(|wake| machine.clock.time_of(Duration::from_nanos(wake))) {
            self.schedule(id, wake);
        }
        for output in report.outputs {
            self.carry_out(id, output);
        }
    }

    fn carry_out(&mut self, id: ProcessId, output: Output) {
        let process = &mut self.processes[id.0];
        let machine = process.machine;
        std::mem::discriminant(&output).hash(&mut self.record.hash);
        match output {
            Output::Listen(port) => {
                drop(self.network.listeners.insert((machine, port), Listener::Process(id)))
            }
            Output::Unlisten(port) => drop(self.network.listeners.remove(&(machine, port))),
            Output::Connect(socket, to) => {
                process.sockets.insert(socket, self.network.connect(machine, Owner::Process(id, socket), to));
            }
            Output::Send(socket, data) => {
                data.0.hash(&mut self.record.hash);
                self.network.send(process.sockets[&socket], Segment::Data(data.0));
            }
            Output::Shutdown(socket) => {
                process
                    .sockets
                    .get(&socket)
                    .into_iter()
                    .for_each(|end| self.network.send(*end, Segment::End));
            }
            Output::Close(socket) => {
                process.sockets.remove(&socket).into_iter().for_each(|end| self.network.close(end))
            }
            Output::Datagram(socket, to, data) => self.answer_datagram(id, socket, to, &data.0),
            Output::Print(text) => self.print(id, &text.0),
            Output::File(event) => {
                let machine = &mut self.network.machines[machine.0];
                machine.unsynced.record(&machine.folder, event);
            }
            Output::RemoveMissing(path) => {
                let now = self.now();
                self.network.machines[machine.0].missed_removals.insert(path, now);
            }
            Output::Exec => {
                self.close_sockets(id);
                self.begin_program(id);
            }
            Output::Exit(status) => self.end(id, status),
            Output::Unsupported(what) => self.fail("a process leaves the simulation", "", what),
        }
    }

    fn answer_datagram(&mut self, id: ProcessId, socket: u64, to: SocketAddrV4, request: &[u8]) {
        let from = self.processes[id.0].machine;
        let Some((machine, responder)) = &mut self.responder else { return };
        let network = &mut self.network;
        let is_reached = network.machine_at(to) == Some(*machine)
            && network.passes(from, *machine)
            && network.passes(*machine, from);
        if let Some(response) = is_reached.then(|| responder(request)).flatten() {
            let at = network.events.now + network.delay(from, *machine) + network.delay(*machine, from);
            network.events.add(at, Event::Input(id, Input::Datagram(socket, to, Octets(response))));
        }
    }

    fn print(&mut self, id: ProcessId, text: &[u8]) {
        self.processes[id.0].line.extend(text);
        while let Some(end) = self.processes[id.0].line.iter().position(|octet| *octet == b'\n') {
            let process = &mut self.processes[id.0];
            let line: Vec<u8> = process.line.drain(..=end).collect();
            let line = String::from_utf8_lossy(&line).trim_end().to_owned();
            process.last_line.clone_from(&line);
            let name = self.network.machines[process.machine.0].name.clone();
            self.note(Detail::Log, &name, line);
        }
    }

    fn close_sockets(&mut self, id: ProcessId) {
        self.network
            .listeners
            .retain(|_, listener| !matches!(listener, Listener::Process(owner) if *owner == id));
        std::mem::take(&mut self.processes[id.0].sockets)
            .into_values()
            .for_each(|end| self.network.close(end));
    }

    /// Ends a process at once, unless it has ended.
    pub(super) fn end(&mut self, id: ProcessId, status: i32) {
        let process = &mut self.processes[id.0];
        if process.running.take().is_some() {
            process.status = Some(status);
            process.inputs.clear();
            self.close_sockets(id);
        }
    }

    pub(super) fn processes_of(&self, machine: MachineId) -> Vec<ProcessId> {
        let all = self.processes.iter().enumerate();
        all.filter(|(_, it)| it.machine == machine && it.running.is_some())
            .map(|(at, _)| ProcessId(at))
            .collect()
    }
}
