//! Leads each system call to the code that answers it. A call that is not listed here ends the simulation, so nothing
//! reaches the real machine unnoticed.
#![expect(non_upper_case_globals, reason = "libc's names of the system calls")]

use libc::*;
use rand::RngCore;
use sterna_simulator_wire::{Octets, Output};

use crate::call::{Answer, Call, Cause, Stop};
use crate::descriptors::{FIRST_DESCRIPTOR, Kind, Poller};
use crate::kernel::Kernel;
use crate::threads::PROCESS_ID;
use crate::{clock, files};

/// How long a thread waits when it yields.
const YIELD_NS: u64 = 1_000;

/// Returns whether a call only manages memory. Allocators make these calls while they hold their locks, so the answer
/// must neither allocate nor change threads.
pub(crate) fn manages_memory(number: i64) -> bool {
    matches!(number, SYS_mmap | SYS_munmap | SYS_mprotect | SYS_mremap | SYS_madvise | SYS_brk)
}

/// Answers `uname` with the same names on every machine.
fn describe_system(call: &Call) -> Answer {
    let fields = ["Linux", "localhost", "6.1.0", "", "x86_64", ""].map(|name| format!("{name:\0<65}"));
    call.fill(call.argument(0), fields.concat().as_bytes());
    Ok(0)
}

impl Kernel {
    pub(crate) fn answer(&mut self, call: &Call) -> Answer {
        match call.number() {
            SYS_read | SYS_write | SYS_writev | SYS_close | SYS_fcntl | SYS_ioctl => match call.int(0) {
                FIRST_DESCRIPTOR.. => self.use_object(call),
                0..=2 => self.use_terminal(call),
                _ => self.use_file(call),
            },
            SYS_futex => self.threads.futex(call),
            SYS_epoll_wait | SYS_epoll_pwait => self.epoll_wait(call),
            SYS_epoll_ctl => self.epoll_control(call),
            SYS_poll => self.poll(call),
            SYS_epoll_create1 => self.create_object(Kind::Poller(Poller::default()), 0),
            SYS_eventfd2 => self.create_object(Kind::Counter(call.argument(0)), call.int(1)),
            SYS_socket => self.create_socket(call),
            SYS_socketpair => self.create_pair(call),
            SYS_connect => self.connect(call),
            SYS_accept | SYS_accept4 => self.accept(call),
            SYS_sendto | SYS_sendmsg => self.send(call),
            SYS_recvfrom => self.receive(call),
            SYS_bind | SYS_listen | SYS_shutdown | SYS_getsockname | SYS_getpeername | SYS_getsockopt
            | SYS_setsockopt => self.control_socket(call),
            _ => self.answer_for_files(call),
        }
    }

    fn answer_for_files(&mut self, call: &Call) -> Answer {
        match call.number() {
            SYS_open | SYS_openat => self.open(call),
            SYS_pwrite64 => self.write_file(call),
            SYS_fsync | SYS_fdatasync => self.sync(call),
            SYS_ftruncate => self.resize(call.int(0), call.argument(1)),
            SYS_fallocate => self.allocate(call),
            SYS_mkdir | SYS_mkdirat | SYS_link | SYS_linkat => self.create_name(call),
            SYS_unlink | SYS_unlinkat | SYS_rmdir => self.remove(call),
            SYS_rename | SYS_renameat | SYS_renameat2 => self.rename(call),
            SYS_stat | SYS_lstat | SYS_fstat | SYS_newfstatat => self.describe(call),
            SYS_statfs | SYS_fstatfs => self.describe_disk(call),
            SYS_getdents64 => files::list_folder(call),
            SYS_access | SYS_readlink | SYS_chmod | SYS_chown => self.pass_path(call, 0),
            SYS_faccessat | SYS_faccessat2 | SYS_readlinkat | SYS_fchmodat | SYS_utimensat => {
                self.pass_path(call, 1)
            }
            SYS_pread64 | SYS_lseek | SYS_flock | SYS_fchmod | SYS_fchown | SYS_umask => call.pass(),
            SYS_getcwd => {
                call.fill(call.argument(0), b"/\0");
                Ok(2)
            }
            _ => self.answer_for_process(call),
        }
    }

    fn answer_for_process(&mut self, call: &Call) -> Answer {
        match call.number() {
            SYS_clone => self.threads.create(call),
            SYS_exit => self.threads.end(call),
            SYS_exit_group => self.link.end(Output::Exit(call.int(0))),
            SYS_tgkill => self.link.end(Output::Exit(128 + call.int(2))),
            SYS_execve => self.exec(call),
            SYS_sched_yield => call.wait(Cause::Nothing, Some(YIELD_NS)),
            SYS_nanosleep => call.wait(Cause::Nothing, call.time(0)),
            SYS_clock_nanosleep if call.int(1) == 0 => call.wait(Cause::Nothing, call.time(2)),
            SYS_clock_gettime => {
                call.write(call.argument(1), clock::read_parts(call.int(0)));
                Ok(0)
            }
            SYS_getrandom => {
                let mut octets = vec![0; call.argument(1) as usize];
                self.entropy.fill_bytes(&mut octets);
                call.fill(call.argument(0), &octets);
                Ok(octets.len() as i64)
            }
            SYS_sched_getaffinity => {
                call.write(call.argument(2), (1_u64 << self.start.processors) - 1);
                Ok(8)
            }
            SYS_rt_sigaction => self.set_handler(call),
            SYS_rt_sigprocmask => {
                call.write(call.argument(2), 0_u64);
                Ok(0)
            }
            SYS_getpid => Ok(PROCESS_ID.into()),
            SYS_gettid => Ok(self.threads.running_id().into()),
            // Each process sees itself as root, because the server makes other calls for other users.
            SYS_getuid | SYS_geteuid | SYS_getgid | SYS_getegid => Ok(0),
            SYS_uname => describe_system(call),
            SYS_prlimit64 => {
                call.write(
                    call.argument(3),
                    [if call.int(1) == RLIMIT_STACK as i32 { 8_u64 << 20 } else { 1 << 20 }; 2],
                );
                Ok(0)
            }
            SYS_prctl | SYS_set_robust_list | SYS_sigaltstack | SYS_setpriority | SYS_fadvise64 => Ok(0),
            // Their callers use other calls then.
            SYS_clone3 | SYS_statx | SYS_rseq | SYS_copy_file_range | SYS_sendfile | SYS_splice
            | SYS_sysinfo | SYS_getrusage | SYS_membarrier | SYS_pidfd_open => Err(Stop::Error(ENOSYS)),
            // A pipe is the first step to a child process, which is not simulated.
            SYS_pipe2 => Err(Stop::Error(EMFILE)),
            number => self.link.end(Output::Unsupported(format!("system call {number}"))),
        }
    }

    fn create_object(&mut self, kind: Kind, flags: i32) -> Answer {
        let id = self.descriptors.create(kind);
        Ok(self.descriptors.open(id, flags))
    }

    fn use_object(&mut self, call: &Call) -> Answer {
        let (id, object) = self.descriptors.object(call.int(0))?;
        match (call.number(), call.int(1)) {
            (SYS_close, _) => return self.close_object(call.int(0)),
            (SYS_fcntl, F_DUPFD | F_DUPFD_CLOEXEC) => return Ok(self.descriptors.open(id, 0)),
            (SYS_fcntl, F_GETFL) => {
                return Ok((O_RDWR | if object.is_blocking { 0 } else { O_NONBLOCK }).into());
            }
            (SYS_fcntl, F_SETFL) => object.is_blocking = call.int(2) & O_NONBLOCK == 0,
            (SYS_ioctl, _) if call.argument(1) == FIONBIO => {
                object.is_blocking = call.read(call.argument(2)) == Some(0_i32)
            }
            (SYS_fcntl, _) => {}
            (SYS_ioctl, _) => return Err(Stop::Error(ENOTTY)),
            _ if matches!(object.kind, Kind::Counter(_)) => return self.use_counter(call),
            (SYS_read, _) => return self.receive(call),
            _ => return self.send(call),
        }
        Ok(0)
    }

    /// Answers a call on the standard input, which is empty, or on the standard output or error.
    fn use_terminal(&mut self, call: &Call) -> Answer {
        match call.number() {
            SYS_write | SYS_writev => {
                let data = call.data();
                let count = data.len() as i64;
                self.link.emit(Output::Print(Octets(data)));
                Ok(count)
            }
            SYS_ioctl => Err(Stop::Error(ENOTTY)),
            _ => Ok(0),
        }
    }

    fn use_file(&mut self, call: &Call) -> Answer {
        if matches!(call.number(), SYS_write | SYS_writev) {
            return self.write_file(call);
        }
        let result = call.pass()?;
        match (call.number(), self.files.get(&call.int(0)).cloned()) {
            (SYS_close, _) => self.files.remove(&call.int(0)),
            (SYS_fcntl, Some(file)) if call.int(1) == F_DUPFD_CLOEXEC => {
                self.files.insert(result as i32, file)
            }
            _ => None,
        };
        Ok(result)
    }

    /// Answers `rt_sigaction`. It reports each signal as ignored so far, so that Rust's runtime leaves SIGSEGV alone.
    fn set_handler(&mut self, call: &Call) -> Answer {
        if let Some(handler) = call.read::<u64>(call.argument(1)) {
            self.handlers.insert(call.int(0), handler);
        }
        call.write(call.argument(2), [SIG_IGN as u64, 0, 0, 0]);
        Ok(0)
    }

    fn exec(&mut self, call: &Call) -> Answer {
        self.link.emit(Output::Exec);
        self.link.report(None);
        // SAFETY: the call takes no pointer. The new program's loader reads the time stamp counter.
        unsafe { prctl(PR_SET_TSC, PR_TSC_ENABLE) };
        let failure = self.pass_path(call, 0);
        self.link.end(Output::Unsupported(format!("exec: {failure:?}")))
    }
}
