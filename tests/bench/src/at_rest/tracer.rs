//! Finds the functions that running processes call. Like a debugger, it puts a breakpoint on each
//! function, and removes it at the first call. The processes cannot be used afterwards.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context;
use nix::libc::PTRACE_EVENT_EXEC;
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::Signal;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

use super::{Function, functions};
use crate::proc::process_of;

/// The first call of a function in a process.
pub(super) struct Call {
    pub(super) process: Pid,
    pub(super) thread: Pid,
    /// Its place in the list of all functions.
    pub(super) function: usize,
}

/// Returns the first calls in their order. `all` are the functions of the program, by their addresses.
pub(super) fn first_calls(
    processes: &[Pid],
    all: &[Function],
    watching: Duration,
) -> anyhow::Result<Vec<Call>> {
    for process in processes {
        keep_pages(*process)?;
    }
    let (code, first_bytes) = with_breakpoints(processes[0], all)?;
    let mut calls = Vec::new();
    // One after the other: a process that stands at breakpoints for too long would cause a failover.
    for process in processes {
        attach(*process)?;
        memory(*process)?.write_all_at(&code, program_start(*process)? + all[0].address)?;
        watch(all, &first_bytes, BETWEEN_PROCESSES, &mut calls)?;
    }
    watch(all, &first_bytes, watching, &mut calls)?;
    Ok(calls)
}

/// Lets the threads go on whenever they stop, and adds their calls.
fn watch(
    all: &[Function],
    first_bytes: &BTreeMap<u64, u8>,
    watching: Duration,
    calls: &mut Vec<Call>,
) -> anyhow::Result<()> {
    let end = Instant::now() + watching;
    while Instant::now() < end {
        // An error of ptrace means that the thread has ended meanwhile.
        let _ = match waitpid(None, Some(WaitPidFlag::__WALL | WaitPidFlag::WNOHANG))? {
            WaitStatus::Stopped(thread, Signal::SIGTRAP) => {
                let address = remove_breakpoint(thread, first_bytes)?;
                let function = all.partition_point(|function| function.address < address);
                let process = process_of(thread).context("a thread that stands has ended")?;
                calls.push(Call { process, thread, function });
                ptrace::cont(thread, None)
            }
            WaitStatus::Stopped(thread, signal) => ptrace::cont(thread, signal),
            WaitStatus::PtraceEvent(other, _, PTRACE_EVENT_EXEC) => ptrace::detach(other, None),
            WaitStatus::PtraceEvent(thread, ..) => ptrace::cont(thread, None),
            _ => {
                std::thread::yield_now();
                Ok(())
            }
        };
    }
    Ok(())
}

/// Traces all threads of a process, and all that they start.
fn attach(process: Pid) -> anyhow::Result<()> {
    let options = Options::PTRACE_O_TRACECLONE
        | Options::PTRACE_O_TRACEFORK
        | Options::PTRACE_O_TRACEVFORK
        | Options::PTRACE_O_TRACEEXEC;
    ptrace::seize(process, options).context("ptrace")?;
    for thread in fs::read_dir(format!("/proc/{process}/task"))? {
        let thread = Pid::from_raw(thread?.file_name().to_string_lossy().parse()?);
        // It may be traced already, or have ended.
        let _ = ptrace::seize(thread, options);
    }
    Ok(())
}

/// Lets madvise(2) do nothing in this process. bossd would give back the pages with the breakpoints.
fn keep_pages(process: Pid) -> anyhow::Result<()> {
    let (start, library) = mapped(process, |path| path.ends_with("libc.so.6"))?;
    // A booted host has its own files.
    let library = PathBuf::from(format!("/proc/{process}/root{}", library.display()));
    let all = functions(&library, &["--dynamic", "--without-symbol-versions"])?;
    let madvise = all.iter().find(|function| function.name == "madvise").context("madvise")?;
    Ok(memory(process)?.write_all_at(&RETURN_ZERO, start + madvise.address)?)
}

/// Returns the code from the first function on with breakpoints, and the bytes that they have replaced,
/// by the addresses of their functions.
fn with_breakpoints(
    process: Pid,
    all: &[Function],
) -> anyhow::Result<(Vec<u8>, BTreeMap<u64, u8>)> {
    let (memory, start) = (memory(process)?, program_start(process)?);
    let (first, last) = (all[0].address, all[all.len() - 1].address);
    let mut code = vec![0; usize::try_from(last - first)? + 1];
    memory.read_exact_at(&mut code, start + first)?;
    let mut first_bytes = BTreeMap::new();
    for function in all {
        let byte = &mut code[usize::try_from(function.address - first)?];
        // A function can have several names.
        first_bytes.entry(function.address).or_insert(*byte);
        *byte = BREAKPOINT;
    }
    Ok((code, first_bytes))
}

/// Lets a thread that stands at a breakpoint begin its function again, and returns its address.
fn remove_breakpoint(thread: Pid, first_bytes: &BTreeMap<u64, u8>) -> anyhow::Result<u64> {
    let mut registers = ptrace::getregs(thread)?;
    registers.rip -= 1;
    let address = registers.rip - program_start(thread)?;
    let byte = first_bytes.get(&address).context("a breakpoint that is not ours")?;
    memory(thread)?.write_all_at(&[*byte], registers.rip)?;
    ptrace::setregs(thread, registers)?;
    Ok(address)
}

fn program_start(thread: Pid) -> anyhow::Result<u64> {
    Ok(mapped(thread, |path| path.ends_with("bossd"))?.0)
}

/// Returns where a file begins in the memory of a thread, and its path.
fn mapped(thread: Pid, is_it: impl Fn(&Path) -> bool) -> anyhow::Result<(u64, PathBuf)> {
    let maps = fs::read_to_string(format!("/proc/{thread}/maps"))?;
    let found = maps.lines().find_map(|line| {
        let path = Some(Path::new(&line[line.find('/')?..])).filter(|path| is_it(path))?;
        Some((u64::from_str_radix(line.split_once('-')?.0, 16).ok()?, path.to_owned()))
    });
    found.with_context(|| format!("thread {thread} does not use the expected file"))
}

fn memory(thread: Pid) -> anyhow::Result<File> {
    Ok(OpenOptions::new().read(true).write(true).open(format!("/proc/{thread}/mem"))?)
}

const BETWEEN_PROCESSES: Duration = Duration::from_millis(500);
/// The instruction `int3`.
const BREAKPOINT: u8 = 0xcc;
/// The instructions `xor eax, eax` and `ret`.
const RETURN_ZERO: [u8; 3] = [0x31, 0xc0, 0xc3];
