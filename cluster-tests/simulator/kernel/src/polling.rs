//! Answers `epoll`, `poll` and `eventfd`, and wakes the threads that wait for an object.

use libc::{EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLLRDHUP};

use crate::call::{Answer, Call, Cause, Stop};
use crate::descriptors::{FIRST_DESCRIPTOR, Kind, State};
use crate::kernel::Kernel;

/// Returns the events that an object has now. `poll` uses the same bits as `epoll`.
fn readiness(kind: &Kind) -> u32 {
    let when = |condition: bool, events: i32| if condition { events as u32 } else { 0 };
    match kind {
        Kind::Counter(count) => when(*count > 0, EPOLLIN) | EPOLLOUT as u32,
        Kind::Poller(poller) => when(!poller.changed.is_empty(), EPOLLIN),
        Kind::Socket(socket) if socket.errno.is_some() => (EPOLLIN | EPOLLOUT | EPOLLERR | EPOLLHUP) as u32,
        Kind::Socket(socket) => match &socket.state {
            State::New | State::Connecting => 0,
            State::Listening(waiting) => when(!waiting.is_empty(), EPOLLIN),
            State::Datagrams(waiting) => when(!waiting.is_empty(), EPOLLIN) | EPOLLOUT as u32,
            State::Connected | State::Paired(_) => {
                when(!socket.received.is_empty(), EPOLLIN)
                    | when(socket.has_ended, EPOLLIN | EPOLLRDHUP)
                    | when(socket.has_ended && socket.is_shut, EPOLLHUP)
                    | when(socket.window > 0, EPOLLOUT)
            }
        },
    }
}

/// Converts the timeout of `poll` and `epoll_wait`, which is negative for none.
fn timeout_ns(milliseconds: i32) -> Option<u64> {
    u64::try_from(milliseconds).ok().map(|milliseconds| milliseconds * 1_000_000)
}

impl Kernel {
    /// Wakes the threads that wait for this object, directly or at a poller.
    pub(crate) fn notify(&mut self, id: u64) {
        self.threads.wake(Cause::Object(id), usize::MAX);
        self.threads.wake(Cause::AnyObject, usize::MAX);
        let pollers = self.descriptors.objects.get(&id).map(|object| object.pollers.clone());
        for poller_id in pollers.unwrap_or_default() {
            if let Some(poller) =
                self.descriptors.poller_by_id(poller_id).filter(|it| !it.changed.contains(&id))
            {
                poller.changed.push_back(id);
                self.threads.wake(Cause::Object(poller_id), usize::MAX);
            }
        }
    }

    /// Waits for an object, or fails with `EAGAIN` if it does not block.
    pub(crate) fn would_block(&mut self, id: u64) -> Answer {
        Err(match self.descriptors.objects[&id].is_blocking {
            true => Stop::Wait(Cause::Object(id), None),
            false => Stop::Error(libc::EAGAIN),
        })
    }

    pub(crate) fn epoll_control(&mut self, call: &Call) -> Answer {
        let poller_id = self.descriptors.object(call.int(0))?.0;
        let (id, object) = self.descriptors.object(call.int(2))?;
        object.pollers.retain(|other| *other != poller_id);
        let event =
            call.read::<libc::epoll_event>(call.argument(3)).filter(|_| call.int(1) != libc::EPOLL_CTL_DEL);
        object.pollers.extend(event.map(|_| poller_id));
        let poller = self.descriptors.poller_by_id(poller_id).ok_or(Stop::Error(libc::EINVAL))?;
        match event {
            Some(event) => poller.interests.insert(id, (event.events, event.u64)),
            None => poller.interests.remove(&id),
        };
        self.notify(id);
        Ok(0)
    }

    pub(crate) fn epoll_wait(&mut self, call: &Call) -> Answer {
        let poller_id = self.descriptors.object(call.int(0))?.0;
        let mut count = 0;
        while count < call.int(2) as u64 {
            let poller = self.descriptors.poller_by_id(poller_id).ok_or(Stop::Error(libc::EINVAL))?;
            let Some(id) = poller.changed.pop_front() else { break };
            let Some((wanted, token)) = poller.interests.get(&id).copied() else { continue };
            let present = self.descriptors.objects.get(&id).map_or(0, |object| readiness(&object.kind));
            let events = present & (wanted | (EPOLLERR | EPOLLHUP) as u32);
            if events != 0 {
                let place = call.argument(1) + count * size_of::<libc::epoll_event>() as u64;
                call.write(place, libc::epoll_event { events, u64: token });
                count += 1;
            }
        }
        match (count, call.int(3)) {
            (0, timeout) if timeout != 0 => call.wait(Cause::Object(poller_id), timeout_ns(timeout)),
            _ => Ok(count as i64),
        }
    }

    pub(crate) fn poll(&mut self, call: &Call) -> Answer {
        let mut count = 0;
        for index in 0..call.argument(1) {
            let place = call.argument(0) + index * size_of::<libc::pollfd>() as u64;
            let Some(mut entry) = call.read::<libc::pollfd>(place) else { break };
            let present = match entry.fd >= FIRST_DESCRIPTOR {
                true => readiness(&self.descriptors.object(entry.fd)?.1.kind) as i16,
                false => libc::POLLIN | libc::POLLOUT,
            };
            entry.revents = present & (entry.events | libc::POLLERR | libc::POLLHUP);
            count += i64::from(entry.revents != 0);
            call.write(place, entry);
        }
        match (count, call.int(2)) {
            (0, timeout) if timeout != 0 => call.wait(Cause::AnyObject, timeout_ns(timeout)),
            _ => Ok(count),
        }
    }

    /// Answers `read` and `write` of an `eventfd`.
    pub(crate) fn use_counter(&mut self, call: &Call) -> Answer {
        let (id, object) = self.descriptors.object(call.int(0))?;
        let Kind::Counter(count) = &mut object.kind else { return Err(Stop::Error(libc::EINVAL)) };
        if call.number() == libc::SYS_write {
            *count = count.saturating_add(call.read(call.argument(1)).unwrap_or(0));
            self.notify(id);
        } else if *count == 0 {
            return self.would_block(id);
        } else {
            call.write(call.argument(1), std::mem::take(count));
        }
        Ok(8)
    }
}
