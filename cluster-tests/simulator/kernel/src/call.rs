//! A system call of the program: its arguments, the memory to which they point, and the ways in which it can end.

use std::ffi::CStr;
use std::net::{Ipv4Addr, SocketAddrV4};

use crate::processor::real_call;

/// A system call. Its methods trust the program's pointers, as the code beside them in the process does.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Call {
    number: i64,
    arguments: [u64; 6],
    /// The instruction after the call; 0 if the call came through a function of this library.
    pub(crate) instruction: u64,
    /// How its last wait has ended, if it has waited.
    pub(crate) resumed: Option<Resumed>,
}

/// The end of a wait.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Resumed {
    pub(crate) deadline_ns: Option<u64>,
    pub(crate) has_timed_out: bool,
}

/// What wakes a thread before its deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Nothing,
    Futex(u64),
    Object(u64),
    AnyObject,
}

/// Why a call has no result now.
#[derive(Debug)]
pub(crate) enum Stop {
    Error(i32),
    /// The thread waits, at most until this time on the monotonic clock, and then repeats the call.
    Wait(Cause, Option<u64>),
    EndThread,
}

pub(crate) type Answer = Result<i64, Stop>;

/// Converts the result of a real system call.
pub(crate) fn checked(result: i64) -> Answer {
    if (-4095..0).contains(&result) { Err(Stop::Error(-result as i32)) } else { Ok(result) }
}

impl Call {
    /// # Safety
    /// The arguments must be valid for this system call, for as long as the value is used.
    pub(crate) unsafe fn new(number: i64, arguments: [u64; 6], instruction: u64) -> Self {
        Self { number, arguments, instruction, resumed: None }
    }

    pub(crate) fn number(&self) -> i64 {
        self.number
    }

    pub(crate) fn argument(&self, index: usize) -> u64 {
        self.arguments[index]
    }

    /// Returns an argument of the type `int`.
    pub(crate) fn int(&self, index: usize) -> i32 {
        self.arguments[index] as i32
    }

    /// Passes the call to Linux.
    pub(crate) fn pass(&self) -> Answer {
        self.pass_with(&[])
    }

    /// Passes the call to Linux, with other paths at these indexes.
    pub(crate) fn pass_with(&self, paths: &[(usize, &CStr)]) -> Answer {
        let mut arguments = self.arguments;
        for (index, path) in paths {
            arguments[*index] = path.as_ptr() as u64;
        }
        // SAFETY: the program has made this call, and the paths outlive it.
        checked(unsafe { real_call(self.number, arguments) })
    }

    /// Returns the deadline of a call with this timeout. It does not move when the call is repeated.
    pub(crate) fn deadline(&self, timeout_ns: Option<u64>) -> Option<u64> {
        let first = || timeout_ns.map(|timeout| crate::clock::now().saturating_add(timeout));
        self.resumed.map_or_else(first, |resumed| resumed.deadline_ns)
    }

    /// Waits until the deadline. Returns `Ok` once it has passed.
    pub(crate) fn wait(&self, cause: Cause, timeout_ns: Option<u64>) -> Answer {
        match self.resumed {
            Some(Resumed { has_timed_out: true, .. }) => Ok(0),
            _ => Err(Stop::Wait(cause, self.deadline(timeout_ns))),
        }
    }

    /// Reads the value at an address of the program; `None` for the null pointer.
    pub(crate) fn read<T: Copy>(&self, address: u64) -> Option<T> {
        // SAFETY: the call's documentation gives the address this type.
        (address != 0).then(|| unsafe { (address as *const T).read_unaligned() })
    }

    /// Writes a value to an address of the program, unless it is the null pointer.
    pub(crate) fn write<T>(&self, address: u64, value: T) {
        if address != 0 {
            // SAFETY: the call's documentation gives the address this type, and lets the kernel write to it.
            unsafe { (address as *mut T).write_unaligned(value) }
        }
    }

    /// Returns memory of the program.
    pub(crate) fn octets(&self, address: u64, length: u64) -> &[u8] {
        if length == 0 {
            return &[];
        }
        // SAFETY: the program has passed this buffer, and its thread waits for the result.
        unsafe { std::slice::from_raw_parts(address as *const u8, length as usize) }
    }

    /// Copies octets to a buffer of the program, which must be large enough.
    pub(crate) fn fill(&self, address: u64, octets: &[u8]) {
        // SAFETY: the program has passed this buffer for the result. No octets are copied from within it.
        unsafe { std::ptr::copy(octets.as_ptr(), address as *mut u8, octets.len()) }
    }

    /// Returns the data of `write` or `send`, or of their forms with several buffers.
    pub(crate) fn data(&self) -> Vec<u8> {
        let (buffers, count) = match self.number {
            libc::SYS_writev => (self.argument(1), self.argument(2)),
            libc::SYS_sendmsg => {
                let message = self.read::<libc::msghdr>(self.argument(1));
                message.map_or((0, 0), |message| (message.msg_iov as u64, message.msg_iovlen as u64))
            }
            _ => return self.octets(self.argument(1), self.argument(2)).to_vec(),
        };
        let buffers = (0..count).filter_map(|index| self.read::<[u64; 2]>(buffers + 16 * index));
        buffers.map(|[address, length]| self.octets(address, length)).collect::<Vec<_>>().concat()
    }

    /// Returns the path at an index.
    pub(crate) fn path(&self, index: usize) -> &CStr {
        match self.arguments[index] {
            0 => c"",
            // SAFETY: the argument is a string that ends with a zero.
            address => unsafe { CStr::from_ptr(address as *const _) },
        }
    }

    /// Returns the `timespec` at an index, in nanoseconds.
    pub(crate) fn time(&self, index: usize) -> Option<u64> {
        let [seconds, nanoseconds] = self.read::<[u64; 2]>(self.argument(index))?;
        Some(seconds.saturating_mul(1_000_000_000).saturating_add(nanoseconds))
    }

    /// Returns the socket address at an index.
    pub(crate) fn address(&self, index: usize) -> Option<SocketAddrV4> {
        let address = self.read::<libc::sockaddr_in>(self.argument(index))?;
        let host = Ipv4Addr::from(u32::from_be(address.sin_addr.s_addr));
        Some(SocketAddrV4::new(host, u16::from_be(address.sin_port)))
    }

    /// Writes a socket address to the argument at an index, and its length to the next one.
    pub(crate) fn write_address(&self, index: usize, address: SocketAddrV4) {
        let value = libc::sockaddr_in {
            sin_family: libc::AF_INET as u16,
            sin_port: address.port().to_be(),
            sin_addr: libc::in_addr { s_addr: address.ip().to_bits().to_be() },
            sin_zero: [0; 8],
        };
        self.write(self.argument(index), value);
        self.write(self.argument(index + 1), size_of::<libc::sockaddr_in>() as u32);
    }
}
