//! Direct system calls: to reboot this host by force, to drop capabilities, to read limits and groups,
//! to free memory, and to avoid waits for the CPU.
//!
//! A boss whose loop stops for the length of a lease loses the lease. So the election
//! thread runs with realtime priority, where the limits allow it.
//!
//! The permit's loop of the executor is not realtime. Its wait4(2) makes the kernel remove the
//! child from /proc, and spins while another process reads that entry. A realtime thread would take
//! the CPU away from that other process. Observed with a `pgrep` at the wrong moment: 950 ms in the
//! middle of an urgent demote, until the kernel's throttling ended it.

use std::fs;
use std::io;
use std::num::NonZeroUsize;
use std::os::fd::AsRawFd;

use nix::errno::Errno;
use nix::libc;
use nix::sys::mman::{MapFlags, ProtFlags, mmap_anonymous, munmap};
use nix::sys::reboot::{RebootMode, reboot};
use nix::sys::resource::{Resource, getrlimit};
use tracing::info;

/// The priority among realtime processes: above all normal processes and below the kernel's
/// interrupt threads, which have 50.
const PRIORITY: i32 = 10;

/// From the kernel's `linux/capability.h`.
const CAP_DAC_READ_SEARCH: u32 = 2;
const CAP_NET_BIND_SERVICE: u32 = 10;
const CAP_NET_ADMIN: u32 = 12;
const CAP_IPC_LOCK: u32 = 14;
const CAP_SYS_BOOT: u32 = 22;
const CAP_SYS_NICE: u32 = 23;
/// _LINUX_CAPABILITY_VERSION_3, and the calling thread.
const CAPABILITIES_OF_THIS_THREAD: [u32; 2] = [0x2008_0522, 0];

/// The capability to enter directories that only their owner can enter.
pub const DIRECTORIES: u64 = 1 << CAP_DAC_READ_SEARCH;
/// The capability to use ports below 1024.
pub const PORTS: u64 = 1 << CAP_NET_BIND_SERVICE;
/// The capabilities for [`run_in_realtime`] and for locked memory where the limits are too low.
pub const NO_WAITS: u64 = 1 << CAP_SYS_NICE | 1 << CAP_IPC_LOCK;

/// Returns whether this process can reboot the host. In a sandbox, root alone is not enough.
pub fn may_reboot() -> bool {
    has_capability(CAP_SYS_BOOT)
}

/// Returns `false` if the kernel is sure to refuse a virtual address.
pub fn may_set_addresses() -> bool {
    capabilities().is_none_or(|set| set >> CAP_NET_ADMIN & 1 == 1)
}

/// Reboots at once, without stopping services or writing data back. Returns only if that fails.
pub fn reboot_now() -> io::Error {
    match reboot(RebootMode::RB_AUTOBOOT) {
        Err(errno) => errno.into(),
        Ok(never) => match never {},
    }
}

/// Drops the capabilities of this thread and of everything that it starts later, except those in
/// this set. They cannot be regained.
#[expect(unsafe_code, reason = "no safe wrapper of it is in nix")]
pub fn drop_capabilities(except: u64) -> io::Result<()> {
    let kept = except & capabilities().unwrap_or_default();
    let header = CAPABILITIES_OF_THIS_THREAD;
    // Effective, permitted, inheritable: the lower half of each, then the upper half.
    let halves =
        [kept & u64::from(u32::MAX), kept >> 32].map(|half| u32::try_from(half).unwrap_or(0));
    let [low, high] = halves;
    let sets: [u32; 6] = [low, low, 0, high, high, 0];
    // SAFETY: the kernel reads a header of two words, and for this version six words of data; both live
    // through the call.
    let done = unsafe { libc::syscall(libc::SYS_capset, header.as_ptr(), sets.as_ptr()) };
    Errno::result(done)?;
    Ok(())
}

/// Returns the supplementary groups that the process at the other end of a Unix socket had when it
/// connected.
#[expect(unsafe_code, reason = "no safe wrapper of it is in nix")]
pub fn groups_of_peer(socket: &impl AsRawFd) -> Result<Vec<u32>, Errno> {
    let ask = |groups: &mut [u32]| {
        let mut length = libc::socklen_t::try_from(size_of_val(groups)).unwrap_or_default();
        let (socket, list) = (socket.as_raw_fd(), groups.as_mut_ptr().cast());
        // SAFETY: the kernel writes at most `length` bytes to the list, and then the length of all groups.
        let done = unsafe {
            libc::getsockopt(socket, libc::SOL_SOCKET, libc::SO_PEERGROUPS, list, &raw mut length)
        };
        (Errno::result(done), length as usize / size_of::<u32>())
    };
    // The first call only tells their number. The groups of a connection do not change.
    let mut groups = vec![0; ask(&mut []).1];
    let (done, count) = ask(&mut groups);
    groups.truncate(count);
    done.map(|_| groups)
}

/// Returns the soft and the hard limit of a process for file locks. The kernel tells them for processes of
/// the same user, and with `CAP_SYS_RESOURCE`.
#[expect(unsafe_code, reason = "the safe wrapper in rustix always sets the limit")]
pub fn limit_of_locks(pid: i32) -> Result<(u64, u64), Errno> {
    let mut limit = libc::rlimit64 { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: the kernel writes one rlimit64 behind the last pointer, which lives through the call. The null
    // pointer sets nothing.
    let done =
        unsafe { libc::prlimit64(pid, libc::RLIMIT_LOCKS, std::ptr::null(), &raw mut limit) };
    Errno::result(done).map(|_| (limit.rlim_cur, limit.rlim_max))
}

/// Returns whether the disk failed, as opposed to its contents being wrong. A retry may succeed
/// then.
pub fn is_of_the_disk(error: &io::Error) -> bool {
    const DISK_ERRORS: [Errno; 8] = [
        Errno::EIO,
        Errno::ENXIO,
        Errno::ENODEV,
        Errno::ESTALE,
        Errno::EREMOTEIO,
        Errno::ETIMEDOUT,
        Errno::ENOTCONN,
        Errno::EUCLEAN,
    ];
    error.raw_os_error().is_some_and(|raw| DISK_ERRORS.contains(&Errno::from_raw(raw)))
}

/// Returns the number of processes on this host, including those of the kernel.
pub fn processes() -> u64 {
    let is_process = |entry: &fs::DirEntry| {
        entry.file_name().to_str().is_some_and(|name| name.bytes().all(|it| it.is_ascii_digit()))
    };
    let count = fs::read_dir("/proc").into_iter().flatten().flatten().filter(is_process).count();
    u64::try_from(count).unwrap_or(u64::MAX)
}

/// Gives the election's thread realtime priority ([`become_realtime`]), and logs whether that
/// worked.
pub fn run_in_realtime() {
    match become_realtime() {
        Ok(()) => info!("the election runs with realtime priority {PRIORITY}"),
        Err(why) => info!("the election is not realtime: {why}"),
    }
}

/// Gives this thread realtime priority, or returns why that is not possible. Threads and processes
/// that it starts do not inherit it. The thread must not wait for child processes.
#[expect(unsafe_code, reason = "no safe wrapper of it is in nix")]
pub fn become_realtime() -> Result<(), String> {
    let (limit, _) = getrlimit(Resource::RLIMIT_RTPRIO).map_err(|errno| errno.to_string())?;
    if limit < PRIORITY.unsigned_abs().into() && !has_capability(CAP_SYS_NICE) {
        return Err(format!("limit {limit} (LimitRTPRIO={PRIORITY} in the unit)"));
    }
    let parameters = libc::sched_param { sched_priority: PRIORITY };
    // Round robin. New threads and processes start with normal priority, because hooks are not part
    // of the election.
    let policy = libc::SCHED_RR | libc::SCHED_RESET_ON_FORK;
    // SAFETY: the kernel reads one sched_param behind the pointer, which lives through the call; 0 is
    // the calling thread.
    let done = unsafe { libc::sched_setscheduler(0, policy, &raw const parameters) };
    match Errno::result(done) {
        Ok(_) => Ok(()),
        Err(errno) => Err(format!("{} (RestrictRealtime= in the unit?)", io::Error::from(errno))),
    }
}

/// Makes this thread one that does not interrupt others when it wakes up (`SCHED_BATCH`).
#[expect(unsafe_code, reason = "no safe wrapper of it is in nix")]
pub fn let_others_go_first() -> io::Result<()> {
    let parameters = libc::sched_param { sched_priority: 0 };
    // SAFETY: the kernel reads one sched_param behind the pointer, which lives through the call; 0 is
    // the calling thread.
    let done = unsafe { libc::sched_setscheduler(0, libc::SCHED_BATCH, &raw const parameters) };
    Errno::result(done)?;
    Ok(())
}

/// Returns whether this process can lock more than `limit` bytes. Its capabilities do not tell: the
/// kernel ignores those that it has only inside of a container.
#[expect(unsafe_code, reason = "calls on a range of memory have no safe wrapper")]
pub fn may_lock_more_than(limit: u64) -> bool {
    let size = usize::try_from(limit.saturating_add(1)).ok().and_then(NonZeroUsize::new);
    let Some(size) = size else { return false };
    let flags = MapFlags::MAP_PRIVATE | MapFlags::MAP_NORESERVE | MapFlags::MAP_LOCKED;
    // SAFETY: the kernel chooses the addresses, and nothing uses them. Without rights they take no memory.
    unsafe {
        mmap_anonymous(None, size, ProtFlags::PROT_NONE, flags)
            .and_then(|at| munmap(at, size.get()))
            .is_ok()
    }
}

/// Gives the free pages of the heap to the kernel. Only the GNU C library has a call for that.
#[cfg_attr(target_env = "gnu", expect(unsafe_code, reason = "no safe wrapper of it is in nix"))]
pub fn trim_heap() {
    #[cfg(target_env = "gnu")]
    // SAFETY: the library touches only free memory, under its own locks.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// A block of this size is kept out of the heap. The C library needs a little over 32 KiB to read a
/// directory, which happens every second.
pub const LARGE_BLOCK: u16 = 48 * 1024;

/// Keeps large blocks out of the heap, where they would stay locked after their use, and lets the heap keep
/// little free room at its end. Call this before the first thread starts.
#[cfg_attr(target_env = "gnu", expect(unsafe_code, reason = "no safe wrapper of it is in nix"))]
pub fn keep_heap_small() {
    #[cfg(target_env = "gnu")]
    // SAFETY: these only change limits of the library, see mallopt(3).
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, LARGE_BLOCK.into());
        libc::mallopt(libc::M_TRIM_THRESHOLD, LARGE_BLOCK.into());
        libc::mallopt(libc::M_TOP_PAD, 4096);
    }
}

/// Lets the threads that start from now on use the heaps that exist. Otherwise each gets a heap of its own,
/// which stays as large as it has ever been. A thread may then have to wait while another one allocates. So
/// this is not for the executor and the elector, whose realtime threads must not wait for normal ones.
#[cfg_attr(target_env = "gnu", expect(unsafe_code, reason = "no safe wrapper of it is in nix"))]
pub fn share_heap() {
    #[cfg(target_env = "gnu")]
    // SAFETY: this only changes a limit of the library, see mallopt(3).
    unsafe {
        libc::mallopt(libc::M_ARENA_MAX, 1);
    }
}

/// Returns whether a capability is in effect.
fn has_capability(number: u32) -> bool {
    capabilities().is_some_and(|set| set >> number & 1 == 1)
}

/// The effective capabilities of this thread; `None` if the kernel does not tell. This works in the
/// elector's sandbox, which hides /proc.
#[expect(unsafe_code, reason = "no safe wrapper of it is in nix")]
fn capabilities() -> Option<u64> {
    let (mut header, mut sets) = (CAPABILITIES_OF_THIS_THREAD, [0_u32; 6]);
    // SAFETY: the kernel may write a header of two words, and writes for this version six words of data;
    // both live through the call.
    let done = unsafe { libc::syscall(libc::SYS_capget, header.as_mut_ptr(), sets.as_mut_ptr()) };
    Errno::result(done).ok()?;
    // Effective, permitted, inheritable: the lower half of each, then the upper half.
    let [low, _, _, high, ..] = sets;
    Some(u64::from(high) << 32 | u64::from(low))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_capabilities_are_those_that_the_kernel_shows() {
        let status = fs::read_to_string("/proc/thread-self/status").expect("a thread has one");
        let set = status.lines().find_map(|line| line.strip_prefix("CapEff:")).expect("a line");
        assert_eq!(capabilities(), u64::from_str_radix(set.trim(), 16).ok());
    }

    #[test]
    #[cfg(target_env = "gnu")]
    fn threads_that_share_the_heap_get_no_heaps_of_their_own() {
        const THREADS: usize = 6;
        /// The C library reserves this range of addresses for each heap.
        const HEAP: usize = 64 << 20;
        crate::testing::alone(|| {
            share_heap();
            let all_run = std::sync::Barrier::new(THREADS);
            let heap_of_a_block = || {
                let block = std::hint::black_box(Box::new([0_u8; 4_096]));
                all_run.wait();
                block.as_ptr().addr() / HEAP
            };
            let heaps: std::collections::BTreeSet<_> = std::thread::scope(|scope| {
                let threads = [(); THREADS].map(|()| scope.spawn(heap_of_a_block));
                threads.map(|thread| thread.join().expect("it ends")).into()
            });
            // The thread of the test has one, and the main heap may lie in two ranges.
            assert!(heaps.len() <= 3, "{heaps:?}");
        });
    }

    #[test]
    fn the_processes_of_this_host_are_counted() {
        assert!((1..1 << 22).contains(&processes()));
    }

    #[test]
    fn capabilities_are_given_up_by_one_thread_and_what_it_starts() {
        let before = capabilities();
        let given_up = std::thread::spawn(|| {
            drop_capabilities(0).expect("any thread may drop capabilities");
            let of_the_next = std::thread::spawn(capabilities).join().expect("it ends");
            (capabilities(), of_the_next)
        });
        assert_eq!(given_up.join().expect("it ends"), (Some(0), Some(0)));
        assert_eq!(capabilities(), before, "those of the others are left alone");
        let port = std::thread::spawn(|| {
            drop_capabilities(PORTS).expect("any thread may drop capabilities");
            capabilities()
        });
        let kept = before.map(|set| set & PORTS);
        assert_eq!(port.join().expect("it ends"), kept);
    }

    #[test]
    fn an_error_of_the_disk_is_told_from_one_of_its_owner() {
        let of = |errno: Errno| is_of_the_disk(&errno.into());
        assert!(of(Errno::EIO) && of(Errno::ESTALE));
        assert!(!of(Errno::EACCES) && !of(Errno::ENOENT) && !of(Errno::ENOSPC));
        assert!(!is_of_the_disk(&io::Error::other("it is not a plain file")));
    }

    /// Runs in a separate thread, so that the other threads keep their capabilities.
    #[test]
    fn a_thread_becomes_realtime_where_it_may_and_what_it_starts_does_not() {
        let tried = std::thread::spawn(|| {
            become_realtime()?;
            let policy = |stat: &str| {
                let stat = fs::read_to_string(stat).expect("a process that is there");
                let after_name = stat.rsplit_once(')').expect("a name").1.to_owned();
                after_name.split_whitespace().nth(38).expect("a policy").to_owned()
            };
            assert_eq!(policy("/proc/thread-self/stat"), libc::SCHED_RR.to_string());
            let mut child = std::process::Command::new("sleep").arg("60").spawn().expect("sleep");
            assert_eq!(policy(&format!("/proc/{}/stat", child.id())), "0");
            child.kill().expect("ours");
            child.wait().expect("ours");
            let thread = std::thread::spawn(move || policy("/proc/thread-self/stat"));
            assert_eq!(thread.join().expect("it ends"), "0");
            Ok::<(), String>(())
        });
        if let Err(why) = tried.join().expect("no assertion failed") {
            println!("SKIPPED a_thread_becomes_realtime: {why}");
        }
    }
}
