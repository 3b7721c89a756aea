//! The threads of the process: which of them wait for what, and which runs next.

use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};

use crate::call::{Answer, Call, Cause, Resumed, Stop};
use crate::{clock, processor};

/// The id of the process, and of its main thread.
pub(crate) const PROCESS_ID: i32 = 100;

struct Thread {
    id: i32,
    /// Its stack pointer while another thread runs. Boxed, so that the address stays valid.
    stack: Box<u64>,
    waits_for: Option<Cause>,
    last_wait: Resumed,
    /// Where glibc expects a zero once the thread has ended.
    id_address: u64,
}

impl Thread {
    fn new(id: i32, stack: u64, id_address: u64) -> Self {
        let last_wait = Resumed { deadline_ns: None, has_timed_out: false };
        Self { id, stack: Box::new(stack), waits_for: None, last_wait, id_address }
    }
}

pub(crate) struct Threads {
    all: Vec<Thread>,
    /// Index of the running thread; `None` if it has ended.
    current: Option<usize>,
    last_id: i32,
    /// Takes the stack pointer of a thread that has ended.
    ended_stack: u64,
    pub(crate) random: SmallRng,
}

impl Threads {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            all: vec![Thread::new(PROCESS_ID, 0, 0)],
            current: Some(0),
            last_id: PROCESS_ID,
            ended_stack: 0,
            random: SmallRng::seed_from_u64(seed),
        }
    }

    fn running(&mut self) -> &mut Thread {
        &mut self.all[self.current.expect("an ended thread makes no calls")]
    }

    pub(crate) fn running_id(&mut self) -> i32 {
        self.running().id
    }

    pub(crate) fn last_wait(&mut self) -> Resumed {
        self.running().last_wait
    }

    /// Answers `clone`. It creates no processes.
    pub(crate) fn create(&mut self, call: &Call) -> Answer {
        if call.int(0) & libc::CLONE_THREAD == 0 {
            return Err(Stop::Error(libc::EAGAIN));
        }
        self.last_id += 1;
        call.write(call.argument(2), self.last_id);
        // SAFETY: glibc passes the end of a new stack.
        let stack = unsafe { processor::new_stack(call.argument(1), call.argument(4), call.instruction) };
        self.all.push(Thread::new(self.last_id, stack, call.argument(3)));
        Ok(self.last_id.into())
    }

    /// Answers `exit`.
    pub(crate) fn end(&mut self, call: &Call) -> Answer {
        let id_address = self.running().id_address;
        call.write(id_address, 0_i32);
        self.wake(Cause::Futex(id_address), usize::MAX);
        self.all.remove(self.current.take().expect("a running thread"));
        Err(Stop::EndThread)
    }

    /// Answers `futex`. All futexes are private to the process.
    pub(crate) fn futex(&mut self, call: &Call) -> Answer {
        let cause = Cause::Futex(call.argument(0));
        let operation = call.int(1) & !(libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME);
        let deadline = match (operation, call.resumed) {
            (libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET, _) => {
                return Ok(self.wake(cause, call.int(2) as usize));
            }
            (_, Some(Resumed { has_timed_out: true, .. })) => return Err(Stop::Error(libc::ETIMEDOUT)),
            (_, Some(_)) => return Ok(0),
            (libc::FUTEX_WAIT, None) => call.deadline(call.time(3)),
            (libc::FUTEX_WAIT_BITSET, None) if call.int(1) & libc::FUTEX_CLOCK_REALTIME == 0 => call.time(3),
            (libc::FUTEX_WAIT_BITSET, None) => call.time(3).map(clock::from_wall),
            _ => return Err(Stop::Error(libc::ENOSYS)),
        };
        match call.read::<i32>(call.argument(0)) == Some(call.int(2)) {
            true => Err(Stop::Wait(cause, deadline)),
            false => Err(Stop::Error(libc::EAGAIN)),
        }
    }

    /// Makes the running thread wait.
    pub(crate) fn block(&mut self, cause: Cause, deadline_ns: Option<u64>) {
        let thread = self.running();
        thread.waits_for = Some(cause);
        thread.last_wait = Resumed { deadline_ns, has_timed_out: false };
    }

    /// Wakes up to `limit` of the threads that wait for this cause, and returns their number.
    pub(crate) fn wake(&mut self, cause: Cause, limit: usize) -> i64 {
        let waiting = self.all.iter_mut().filter(|thread| thread.waits_for == Some(cause));
        waiting.take(limit).map(|thread| thread.waits_for = None).count() as i64
    }

    /// Ends the wait of the main thread, as a signal does.
    pub(crate) fn interrupt_main(&mut self) {
        self.all[0].waits_for = None;
    }

    /// Returns when the next thread can run.
    pub(crate) fn next_wake(&self) -> Option<u64> {
        let wake =
            |thread: &Thread| thread.waits_for.map_or(Some(clock::now()), |_| thread.last_wait.deadline_ns);
        self.all.iter().filter_map(wake).min()
    }

    /// Chooses one of the threads that can run.
    pub(crate) fn choose(&mut self) -> Option<usize> {
        let now = clock::now();
        let mut runnable = 0;
        for thread in &mut self.all {
            if thread.waits_for.is_some()
                && thread.last_wait.deadline_ns.is_some_and(|deadline| deadline <= now)
            {
                thread.waits_for = None;
                thread.last_wait.has_timed_out = true;
            }
            runnable += usize::from(thread.waits_for.is_none());
        }
        let chosen = (runnable > 0).then(|| self.random.random_range(0..runnable))?;
        self.all
            .iter()
            .enumerate()
            .filter(|(_, thread)| thread.waits_for.is_none())
            .nth(chosen)
            .map(|(at, _)| at)
    }

    /// Makes a thread the running one. Returns the arguments for [`processor::switch`], unless it runs already.
    pub(crate) fn hand_over(&mut self, next: usize) -> Option<(*mut u64, u64)> {
        let from = match self.current.replace(next) {
            Some(current) if current == next => return None,
            Some(current) => &raw mut *self.all[current].stack,
            None => &raw mut self.ended_stack,
        };
        Some((from, *self.all[next].stack))
    }
}
