//! The parts in assembly language: real system calls, and the switch between two threads' stacks.

use std::arch::{asm, naked_asm};
use std::sync::atomic::{AtomicU8, Ordering};

/// Linux reads this octet at each system call (Syscall User Dispatch). While it is 1, the call raises SIGSYS.
pub(crate) static SELECTOR: AtomicU8 = AtomicU8::new(0);

/// Length of [`return_from_signal`]. Its system call is never trapped.
pub(crate) const RETURN_FROM_SIGNAL_OCTETS: usize = 9;

/// Returns whether the program's own code runs, and not this library.
pub(crate) fn is_trapping() -> bool {
    SELECTOR.load(Ordering::Relaxed) == 1
}

pub(crate) fn set_trapping(is_trapping: bool) {
    SELECTOR.store(is_trapping.into(), Ordering::SeqCst);
}

/// Makes a real system call. Returns its result, or the negated `errno`.
///
/// # Safety
/// The arguments must be valid for the call, and trapping must be off.
pub(crate) unsafe fn real_call(number: i64, arguments: [u64; 6]) -> i64 {
    let result;
    // SAFETY: these are the registers of Linux's calling convention. The caller answers for the effects.
    unsafe {
        asm!(
            "syscall",
            inlateout("rax") number => result,
            in("rdi") arguments[0], in("rsi") arguments[1], in("rdx") arguments[2],
            in("r10") arguments[3], in("r8") arguments[4], in("r9") arguments[5],
            lateout("rcx") _, lateout("r11") _,
            options(nostack),
        );
    }
    result
}

/// Ends a signal handler.
#[unsafe(naked)]
pub(crate) unsafe extern "C" fn return_from_signal() {
    naked_asm!("mov eax, 15", "syscall", "ud2")
}

/// Saves this thread's registers on its stack, stores its stack pointer in `from`, and continues the thread with the
/// stack pointer `to`. The FS register locates the thread-local variables.
///
/// # Safety
/// `to` must come from this function or from [`new_stack`], and be used once.
#[unsafe(naked)]
pub(crate) unsafe extern "C" fn switch(from: *mut u64, to: u64) {
    naked_asm!(
        "push rbp",
        "push rbx",
        "push r12",
        "push r13",
        "push r14",
        "push r15",
        "rdfsbase rax",
        "push rax",
        "mov [rdi], rsp",
        "mov rsp, rsi",
        "pop rax",
        "wrfsbase rax",
        "pop r15",
        "pop r14",
        "pop r13",
        "pop r12",
        "pop rbx",
        "pop rbp",
        "ret",
    )
}

/// Returns from `clone` in the new thread, with the result 0.
#[unsafe(naked)]
unsafe extern "C" fn begin_thread() {
    naked_asm!("mov byte ptr [rip + {selector}], 1", "xor eax, eax", "ret", selector = sym SELECTOR)
}

/// Prepares a stack on which [`switch`] continues at `instruction`, and returns its stack pointer. After `clone`, glibc
/// needs no other register: it takes the thread's function from the stack.
///
/// # Safety
/// `top` must be the aligned end of an unused stack.
pub(crate) unsafe fn new_stack(top: u64, thread_locals: u64, instruction: u64) -> u64 {
    let frame = [thread_locals, 0, 0, 0, 0, 0, 0, begin_thread as *const () as u64, instruction];
    let pointer = top - size_of_val(&frame) as u64;
    // SAFETY: the stack grows downwards, so the memory below its end is free.
    unsafe { (pointer as *mut [u64; 9]).write(frame) };
    pointer
}
