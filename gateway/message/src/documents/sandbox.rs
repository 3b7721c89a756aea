//! Confines the process that reads a document, so that a document which takes it over gains nothing.
//!
//! A seccomp filter lets the process compute, read its standard input and write its standard output and
//! error. Every other system call fails with `EPERM`. Descriptors that the process may have inherited are
//! useless to it, since the filter checks their numbers.

use std::io;

/// Confines all threads of this process, including those of the allocator. This cannot be undone.
#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
pub(super) fn enter() -> io::Result<()> {
    let program = filter::program().map_err(io::Error::other)?;
    seccompiler::apply_filter_all_threads(&program).map_err(io::Error::other)
}

/// Fails, since there is no filter for this system.
#[cfg(not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))))]
pub(super) fn enter() -> io::Result<()> {
    Err(io::Error::other("the filter exists only for Linux on x86-64 and AArch64"))
}

#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod filter {
    use std::collections::BTreeMap;

    use seccompiler::SeccompCmpOp::{Eq, Le, MaskedEq};
    use seccompiler::{
        BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCondition, SeccompFilter,
        SeccompRule,
    };

    /// Calls that concern only the process itself, whatever their arguments are. A thread of the allocator
    /// may still be starting, and the C library aborts if that thread's `rseq` fails.
    const HARMLESS_CALLS: [i64; 22] = [
        libc::SYS_brk,
        libc::SYS_clock_gettime,
        libc::SYS_clock_nanosleep,
        libc::SYS_close,
        libc::SYS_exit,
        libc::SYS_exit_group,
        libc::SYS_futex,
        libc::SYS_getcpu,
        libc::SYS_getpid,
        libc::SYS_getrandom,
        libc::SYS_gettid,
        libc::SYS_gettimeofday,
        libc::SYS_mremap,
        libc::SYS_munmap,
        libc::SYS_restart_syscall,
        libc::SYS_rseq,
        libc::SYS_rt_sigaction,
        libc::SYS_rt_sigprocmask,
        libc::SYS_rt_sigreturn,
        libc::SYS_sched_yield,
        libc::SYS_set_robust_list,
        libc::SYS_sigaltstack,
    ];

    pub(super) fn program() -> Result<BpfProgram, BackendError> {
        let argument = |position, operator, value: i32| {
            SeccompCondition::new(
                position,
                SeccompCmpArgLen::Dword,
                operator,
                u64::from(value.cast_unsigned()),
            )
        };
        let bits =
            |position, mask: i32, value| argument(position, MaskedEq(u64::from(mask.cast_unsigned())), value);
        let only = |condition| SeccompRule::new(vec![condition]);
        let outputs =
            vec![only(argument(0, Eq, libc::STDOUT_FILENO)?)?, only(argument(0, Eq, libc::STDERR_FILENO)?)?];
        let not_executable = bits(2, libc::PROT_EXEC, 0)?;
        let not_a_file = bits(3, libc::MAP_ANONYMOUS, libc::MAP_ANONYMOUS)?;
        let mut rules = BTreeMap::from([
            (libc::SYS_read, vec![only(argument(0, Eq, libc::STDIN_FILENO)?)?]),
            (libc::SYS_write, outputs.clone()),
            (libc::SYS_writev, outputs),
            (libc::SYS_mmap, vec![SeccompRule::new(vec![not_executable.clone(), not_a_file])?]),
            (libc::SYS_mprotect, vec![only(not_executable)?]),
            // Higher values include advice that takes pages of the machine out of use.
            (libc::SYS_madvise, vec![only(argument(2, Le, libc::MADV_DODUMP)?)?]),
            // `abort` signals the process itself.
            (libc::SYS_tgkill, vec![only(argument(0, Eq, std::process::id().cast_signed())?)?]),
        ]);
        rules.extend(HARMLESS_CALLS.map(|call| (call, Vec::new())));
        let denied = SeccompAction::Errno(libc::EPERM.cast_unsigned());
        SeccompFilter::new(rules, denied, SeccompAction::Allow, std::env::consts::ARCH.try_into()?)?
            .try_into()
    }
}
