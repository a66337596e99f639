//! The network thread: carries messages between the [`Holder`], which decides, and the kernel, the
//! neighbours and the permit's loop.

use std::io;
use std::os::fd::AsFd;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use election::Moment;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::eventfd::EventFd;
use tokio::sync::mpsc::UnboundedSender;
use tracing::info;

use super::holder::{Holder, KernelStep};
use super::host::HostFiles;
use super::kernel::Kernel;
use super::message;
use super::neighbours::Neighbours;
use super::{NetworkNews, NetworkOrder, PermitEnd};
use crate::{clock, sys};

/// What the thread shares with the permit's loop.
pub(super) struct ThreadChannels {
    pub(super) orders: mpsc::Receiver<NetworkOrder>,
    /// Becomes readable when there is an order.
    pub(super) wake: Arc<EventFd>,
    pub(super) permit: Arc<PermitEnd>,
    pub(super) news: UnboundedSender<NetworkNews>,
}

/// Starts the thread. It ends with [`NetworkOrder::End`].
pub(super) fn start(
    shared: ThreadChannels,
    neighbours: Neighbours,
    is_realtime: bool,
) -> io::Result<()> {
    let run = move || {
        // It never waits for a child process, unlike the permit's loop.
        if is_realtime && let Err(why) = sys::become_realtime() {
            info!("the thread for the virtual addresses is not realtime: {why}");
        }
        let holder = Holder::new(HostFiles::REAL);
        NetworkThread { shared, holder, kernel: None, neighbours }.run();
    };
    thread::Builder::new().name("network".to_owned()).stack_size(STACK).spawn(run).map(drop)
}

struct NetworkThread {
    shared: ThreadChannels,
    holder: Holder,
    /// `None` until a socket could be opened.
    kernel: Option<Kernel>,
    neighbours: Neighbours,
}

impl NetworkThread {
    fn run(mut self) {
        // The first orders need to know the interfaces.
        self.carry_out(KernelStep::List);
        while self.take_orders() {
            // Read after the orders: each has set it before.
            self.holder.set_permit(self.shared.permit.get());
            let now = clock::now();
            let heard = self.neighbours.hear(self.holder.heard());
            self.holder.set_deaf(heard.err().map(|error| deaf(&error)));
            for frame in self.holder.frames(now) {
                self.neighbours.send(&frame);
            }
            if let Some(step) = self.holder.next_step(now) {
                self.carry_out(step);
                continue;
            }
            for news in self.holder.news(now) {
                // The receiver is gone when bossd ends.
                let _ = self.shared.news.send(news);
            }
            self.wait(self.holder.wake(now));
            self.read();
        }
    }

    /// Handles all waiting orders before the next step, so that a removal does not wait for what
    /// was ordered before it. Returns `false` if the thread has to end.
    fn take_orders(&mut self) -> bool {
        loop {
            match self.shared.orders.try_recv() {
                Ok(NetworkOrder::End) | Err(mpsc::TryRecvError::Disconnected) => return false,
                Ok(order) => self.holder.handle_order(clock::now(), order),
                Err(mpsc::TryRecvError::Empty) => return true,
            }
        }
    }

    fn carry_out(&mut self, step: KernelStep) {
        match step {
            KernelStep::List => {
                let listed = self.kernel().and_then(Kernel::list);
                self.holder.handle_list(clock::now(), listed);
            }
            KernelStep::Remove(spot) => {
                // The setting stays, because another bossd on this host may rely on it right now.
                if let Some(name) = self.holder.interface_at_risk(spot) {
                    let write = |number| message::keep_subnet(number, spot.interface);
                    if self.kernel().and_then(|kernel| kernel.ask(write)).is_ok() {
                        info!(
                            "promote_secondaries of {name} is on now, so that its other addresses stay"
                        );
                    }
                }
                let write = |number| message::remove(number, spot.interface, spot.address);
                let result = self.kernel().and_then(|kernel| kernel.ask(write));
                self.holder.handle_removed(clock::now(), spot, result);
            }
            KernelStep::Set(spot, options) => {
                let write = |number| message::add(number, spot.interface, spot.address, &options);
                let result = self.kernel().and_then(|kernel| kernel.ask(write));
                self.holder.handle_set(clock::now(), spot, result);
            }
        }
    }

    fn kernel(&mut self) -> Result<&mut Kernel, Errno> {
        let kernel = match self.kernel.take() {
            Some(kernel) => kernel,
            None => Kernel::open()?,
        };
        Ok(self.kernel.insert(kernel))
    }

    /// Waits for an order, a message or a frame, but not longer than until `wake`.
    fn wait(&self, wake: Option<Moment>) {
        let mut all = vec![PollFd::new(self.shared.wake.as_fd(), PollFlags::POLLIN)];
        let events = self.kernel.iter().map(Kernel::events).chain(self.neighbours.sockets());
        all.extend(events.map(|socket| PollFd::new(socket, PollFlags::POLLIN)));
        match poll(&mut all, wake.map(left_until)) {
            Ok(_) | Err(Errno::EINTR) => {}
            // The kernel has no memory for it.
            Err(_) => thread::sleep(AFTER_ERROR),
        }
    }

    /// Reads what has arrived.
    fn read(&mut self) {
        // It does not wait, and fails if there is no new order.
        let _ = self.shared.wake.read();
        let now = clock::now();
        while let Some(changes) = self.kernel.as_mut().map(Kernel::changes) {
            match changes {
                Ok(Some(messages)) => {
                    for message in messages {
                        self.holder.handle_message(now, message);
                    }
                }
                Ok(None) => break,
                // Older messages follow. They must be read before the list, which is newer.
                Err(Errno::ENOBUFS) => self.holder.handle_loss(now),
                Err(_) => {
                    self.holder.handle_loss(now);
                    break;
                }
            }
        }
        for claim in self.neighbours.claims() {
            self.holder.handle_claim(now, &claim);
        }
    }
}

/// Returns the time limit for poll(2) in milliseconds, rounded up, so that the thread does not wake
/// too early again and again.
fn left_until(wake: Moment) -> u16 {
    let left = wake.left_until_either(clock::now()).as_nanos().div_ceil(1_000_000);
    u16::try_from(left).unwrap_or(u16::MAX)
}

fn deaf(error: &io::Error) -> String {
    let remedy = match error.kind() {
        io::ErrorKind::PermissionDenied => "bossd needs the capability CAP_NET_RAW".to_owned(),
        _ => error.to_string(),
    };
    format!("neighbours are not told where it is, and conflicts are not noticed: {remedy}")
}

/// The thread needs a few KiB, and more for a line of the log.
const STACK: usize = 128 * 1024;
const AFTER_ERROR: Duration = Duration::from_millis(10);

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::process::{Command, Stdio};

    use nix::sched::{CloneFlags, unshare};
    use nix::sys::eventfd::EfdFlags;

    use super::*;

    /// The kernel reports the loss before the older messages that it has kept.
    #[test]
    fn messages_from_before_a_loss_do_not_replace_the_next_list() {
        let in_its_own_network = thread::spawn(|| {
            if unshare(CloneFlags::CLONE_NEWNET).is_err() {
                println!("SKIPPED messages_from_before_a_loss: this user cannot make namespaces");
                return;
            }
            let mut thread = without_orders();
            thread.carry_out(KernelStep::List);
            let changes = "link set lo mtu 2000\nlink set lo mtu 3000\n".repeat(5_000);
            run_ip(&format!("link set lo up\n{changes}link set lo down\n"));
            for _ in 0..2 {
                thread.read();
                while let Some(step) = thread.holder.next_step(clock::now()) {
                    thread.carry_out(step);
                }
            }
            assert!(thread.holder.state_of("lo").is_err_and(|why| why.contains("switched off")));
        });
        in_its_own_network.join().expect("it has passed");
    }

    fn without_orders() -> NetworkThread {
        let shared = ThreadChannels {
            orders: mpsc::channel().1,
            wake: Arc::new(EventFd::from_flags(EfdFlags::EFD_NONBLOCK).expect("a descriptor")),
            permit: Arc::default(),
            news: tokio::sync::mpsc::unbounded_channel().0,
        };
        let holder = Holder::new(HostFiles::REAL);
        NetworkThread { shared, holder, kernel: None, neighbours: Neighbours::default() }
    }

    fn run_ip(commands: &str) {
        let ip = Command::new("ip").args(["-batch", "-"]).stdin(Stdio::piped()).spawn();
        let mut ip = ip.expect("iproute2 is installed");
        ip.stdin.take().expect("piped").write_all(commands.as_bytes()).expect("it reads");
        assert!(ip.wait().expect("our child").success());
    }
}
