//! The ways into this library. Linux turns every system call of the program into SIGSYS, and every reading of the time
//! stamp counter into SIGSEGV. The functions of libc that read clocks make no system call, and are replaced. So are
//! the functions that a server calls most, because a signal takes longer than their answer.

use std::ffi::{c_int, c_void};

use libc::{REG_R8, REG_R9, REG_R10, REG_RAX, REG_RDI, REG_RDX, REG_RIP, REG_RSI, siginfo_t, ucontext_t};

use crate::call::Call;
use crate::processor::{self, RETURN_FROM_SIGNAL_OCTETS, real_call, return_from_signal};
use crate::{clock, run};

const PR_SET_SYSCALL_USER_DISPATCH: u64 = 59;
const SA_RESTORER: u64 = 0x0400_0000;
const RDTSC: [u8; 2] = [0x0f, 0x31];
const RDTSCP: [u8; 3] = [0x0f, 0x01, 0xf9];

type Handler = unsafe extern "C" fn(c_int, *mut siginfo_t, *mut ucontext_t);

#[used]
#[unsafe(link_section = ".init_array")]
static AT_LOAD: extern "C" fn() = at_load;

/// Takes over before the program's first instruction, if the simulator has started the process.
extern "C" fn at_load() {
    if std::env::var_os("STERNA_SIMULATED").is_none() {
        return;
    }
    run::begin();
    let restorer = return_from_signal as *const () as u64;
    let selector = processor::SELECTOR.as_ptr() as u64;
    let dispatch = [PR_SET_SYSCALL_USER_DISPATCH, 1, restorer, RETURN_FROM_SIGNAL_OCTETS as u64, selector, 0];
    let counter = [libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64, 0, 0, 0, 0];
    // SAFETY: the handlers, the restorer and the selector last as long as the process.
    let results = unsafe {
        [
            set_handler(libc::SIGSYS, on_system_call as Handler as usize),
            set_handler(libc::SIGSEGV, on_fault as Handler as usize),
            real_call(libc::SYS_prctl, counter),
            real_call(libc::SYS_prctl, dispatch),
        ]
    };
    assert_eq!(results, [0; 4], "the simulator needs Linux 5.11 or later, with Syscall User Dispatch");
    processor::set_trapping(true);
}

/// Sets a real handler. The signal stays unblocked, because the handler continues other threads before it returns.
unsafe fn set_handler(signal: c_int, handler: usize) -> i64 {
    let flags = (libc::SA_SIGINFO | libc::SA_NODEFER) as u64 | SA_RESTORER;
    let action = [handler as u64, flags, return_from_signal as *const () as u64, 0];
    // SAFETY: the array has the layout of the kernel's `struct sigaction`.
    unsafe { real_call(libc::SYS_rt_sigaction, [signal as u64, action.as_ptr() as u64, 0, 8, 0, 0]) }
}

unsafe extern "C" fn on_system_call(_: c_int, _: *mut siginfo_t, context: *mut ucontext_t) {
    // SAFETY: Linux passes the registers of the call, with its number in RAX.
    unsafe {
        let registers = &mut (*context).uc_mcontext.gregs;
        let arguments =
            [REG_RDI, REG_RSI, REG_RDX, REG_R10, REG_R8, REG_R9].map(|at| registers[at as usize] as u64);
        let call = Call::new(registers[REG_RAX as usize], arguments, registers[REG_RIP as usize] as u64);
        registers[REG_RAX as usize] = run::system_call(call);
    }
}

/// Answers a reading of the time stamp counter. Any other fault ends the process.
unsafe extern "C" fn on_fault(_: c_int, details: *mut siginfo_t, context: *mut ucontext_t) {
    // SAFETY: Linux passes both pointers. With `SI_KERNEL` the instruction was fetched, so it can be read.
    unsafe {
        let registers = &mut (*context).uc_mcontext.gregs;
        let is_privileged = (*details).si_code == libc::SI_KERNEL;
        let length = match is_privileged.then(|| (registers[REG_RIP as usize] as *const [u8; 3]).read()) {
            Some(RDTSCP) => RDTSCP.len(),
            Some(code) if code.starts_with(&RDTSC) => RDTSC.len(),
            _ => {
                processor::set_trapping(false);
                set_handler(libc::SIGSEGV, libc::SIG_DFL);
                return;
            }
        };
        let count = clock::read_counter() as i64;
        registers[REG_RAX as usize] = count & 0xffff_ffff;
        registers[REG_RDX as usize] = count >> 32;
        registers[REG_RIP as usize] += length as i64;
    }
}

/// Makes a system call as a function of libc does.
unsafe fn call(number: i64, arguments: [u64; 6]) -> i64 {
    // SAFETY: the caller passes the arguments of its own caller.
    let result = unsafe {
        match processor::is_trapping() {
            true => run::system_call(Call::new(number, arguments, 0)),
            false => real_call(number, arguments),
        }
    };
    if !(-4095..0).contains(&result) {
        return result;
    }
    // SAFETY: each thread has an `errno`.
    unsafe { *libc::__errno_location() = -result as c_int };
    -1
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(id: libc::clockid_t, time: *mut [u64; 2]) -> c_int {
    // SAFETY: the caller passes a `timespec`.
    unsafe {
        if !clock::is_set() {
            return call(libc::SYS_clock_gettime, [id as u64, time as u64, 0, 0, 0, 0]) as c_int;
        }
        time.write(clock::read_parts(id));
    }
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn gettimeofday(time: *mut [u64; 2], _: *mut c_void) -> c_int {
    // SAFETY: the caller passes a `timeval`, which has the same layout as a `timespec`.
    unsafe {
        clock_gettime(libc::CLOCK_REALTIME, time);
        (*time)[1] /= 1_000;
    }
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn time(place: *mut u64) -> u64 {
    let mut parts = [0; 2];
    // SAFETY: the caller passes a `time_t` or the null pointer.
    unsafe {
        clock_gettime(libc::CLOCK_REALTIME, &mut parts);
        if !place.is_null() {
            place.write(parts[0]);
        }
    }
    parts[0]
}

/// Replaces functions of libc that pass their first arguments to one system call.
macro_rules! replace {
    ($($name:ident($($argument:ident),*) => $number:expr, $arguments:expr;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: u64),*) -> i64 {
            // SAFETY: the program answers for its arguments.
            unsafe { call($number, $arguments) }
        }
    )*};
}

replace! {
    syscall(number, a, b, c, d, e, f) => number as i64, [a, b, c, d, e, f];
    epoll_wait(a, b, c, d) => libc::SYS_epoll_wait, [a, b, c, d, 0, 0];
    read(a, b, c) => libc::SYS_read, [a, b, c, 0, 0, 0];
    write(a, b, c) => libc::SYS_write, [a, b, c, 0, 0, 0];
    writev(a, b, c) => libc::SYS_writev, [a, b, c & 0xffff_ffff, 0, 0, 0];
    recv(a, b, c, d) => libc::SYS_recvfrom, [a, b, c, d, 0, 0];
    send(a, b, c, d) => libc::SYS_sendto, [a, b, c, d, 0, 0];
    // Since version 2.41, glibc computes the octets itself, with a key that Linux renews in real time.
    getrandom(a, b, c) => libc::SYS_getrandom, [a, b, c, 0, 0, 0];
    sched_yield() => libc::SYS_sched_yield, [0; 6];
}
