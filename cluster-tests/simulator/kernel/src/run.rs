//! Runs a system call to its end: lets other threads run while it waits, and ends the turn when all of them wait.

use std::cell::{OnceCell, RefCell, RefMut};

use rand::Rng;
use sterna_simulator_wire::{Input, Output, Turn};

use crate::call::{Call, Cause, Stop};
use crate::kernel::Kernel;
use crate::link::Link;
use crate::{clock, dispatch, processor};

/// The time that a system call takes.
const CALL_NS: u64 = 1_000;
/// A process that is busy for this long ends its turn, so that it gets the inputs of that time.
const LONGEST_TURN_NS: u64 = 2_000_000;
/// Shorter waits, such as a yield, do not end the turn.
const SHORT_WAIT_NS: u64 = 40_000;
const LONGEST_STALL_NS: u64 = 30_000_000;

struct Process {
    kernel: RefCell<Kernel>,
    turn_began_ns: std::cell::Cell<u64>,
}

struct OnlyThread(OnceCell<Process>);

// SAFETY: the process has one thread of Linux, because `clone` is simulated.
unsafe impl Sync for OnlyThread {}

static PROCESS: OnlyThread = OnlyThread(OnceCell::new());

fn process() -> &'static Process {
    PROCESS.0.get().expect("calls are trapped only after the first turn")
}

/// Borrows the state. No borrow may last while another thread or the program runs.
fn kernel() -> RefMut<'static, Kernel> {
    process().kernel.borrow_mut()
}

/// Waits for the first turn.
pub(crate) fn begin() {
    let mut link = Link::new();
    let turn = link.next_turn();
    let Some(Input::Start(start)) = turn.inputs.first() else { panic!("the first input must be Start") };
    PROCESS
        .0
        .get_or_init(|| Process { kernel: Kernel::new(start.clone(), link).into(), turn_began_ns: 0.into() });
    take(turn);
}

fn take(turn: Turn) {
    clock::set(turn.monotonic_ns, turn.wall_offset_ns);
    process().turn_began_ns.set(clock::now());
    let mut kernel = kernel();
    for input in turn.inputs {
        match input {
            Input::Disk(disk) => kernel.disk = disk,
            Input::Signal(signal) => {
                kernel.signals.push(signal);
                kernel.threads.interrupt_main();
            }
            input => kernel.deliver(input),
        }
    }
}

/// Answers a call of the program. Returns its result, or the negated `errno`.
pub(crate) fn system_call(mut call: Call) -> i64 {
    processor::set_trapping(false);
    let answer = if dispatch::manages_memory(call.number()) { call.pass() } else { finish(&mut call) };
    processor::set_trapping(true);
    match answer {
        Ok(result) => result,
        Err(Stop::Error(errno)) => (-errno).into(),
        Err(stop) => unreachable!("{stop:?} is no result"),
    }
}

fn finish(call: &mut Call) -> Result<i64, Stop> {
    clock::advance(CALL_NS);
    loop {
        let answer = kernel().answer(call);
        match answer {
            Err(Stop::Wait(cause, deadline_ns)) => kernel().threads.block(cause, deadline_ns),
            Err(Stop::EndThread) => {}
            answer => {
                if is_preempted() {
                    run_next_thread();
                }
                handle_signals();
                return answer;
            }
        }
        run_next_thread();
        call.resumed = Some(kernel().threads.last_wait());
    }
}

fn is_turn_over() -> bool {
    clock::now() - process().turn_began_ns.get() > LONGEST_TURN_NS
}

/// Decides whether the running thread gives way although it could continue.
fn is_preempted() -> bool {
    let kernel = &mut *kernel();
    let chance: f64 = kernel.threads.random.random();
    if chance < kernel.start.stalls {
        let stall_ns = kernel.threads.random.random_range(0..LONGEST_STALL_NS);
        kernel.threads.block(Cause::Nothing, Some(clock::now() + stall_ns));
    }
    chance < kernel.start.stalls + kernel.start.preemption || is_turn_over()
}

/// Continues any thread that can run. Returns when the calling thread is continued.
fn run_next_thread() {
    let next = loop {
        if let Some(next) = (!is_turn_over()).then(|| kernel().threads.choose()).flatten() {
            break next;
        }
        let wake_ns = kernel().threads.next_wake();
        if let Some(wait_ns @ ..SHORT_WAIT_NS) = wake_ns.map(|wake| wake.saturating_sub(clock::now()))
            && !is_turn_over()
        {
            clock::set_at_least(clock::now() + wait_ns);
            continue;
        }
        kernel().link.report(wake_ns);
        let turn = kernel().link.next_turn();
        take(turn);
    };
    let stacks = kernel().threads.hand_over(next);
    if let Some((from, to)) = stacks {
        // SAFETY: `to` was stored when that thread was created or gave way, and no borrow of the state is left.
        unsafe { processor::switch(from, to) };
    }
}

/// Calls the program's handlers for the signals that have arrived.
fn handle_signals() {
    let signals = std::mem::take(&mut kernel().signals);
    for signal in signals {
        let handler =
            kernel().handlers.get(&signal).copied().filter(|handler| *handler > libc::SIG_IGN as u64);
        let Some(handler) = handler else { kernel().link.end(Output::Exit(128 + signal)) };
        let mut details = [0_i32; 32];
        details[0] = signal;
        processor::set_trapping(true);
        // SAFETY: the program has registered this function. It may read the details, which have the size of `siginfo_t`.
        unsafe {
            let handler: extern "C" fn(i32, *mut i32, *mut u8) = std::mem::transmute(handler);
            handler(signal, details.as_mut_ptr(), std::ptr::null_mut());
        }
        processor::set_trapping(false);
    }
}
