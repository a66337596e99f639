//! The section of RESULTS.md for each part: its method in a few words, and its table.

use std::fmt::Write as _;

use super::markdown::{count, milliseconds, spread, table, three_places, two_places};
use crate::contender::Fault;
use crate::failover::BOUND;
use crate::results::Part;
use crate::{client, crowd, duties, http, instances, observers};

pub(super) fn of_failover(part: &Part) -> String {
    let mut text = "## Failover time\n\nMilliseconds from a fault to the start of the next master's action: \
                    median (minimum to maximum). The action is a program that records the time. It \
                    runs as a hook, as `notify_master`, or as the command of `etcdctl lock`. `two at \
                    once` is how often two actions overlapped, where this is known.\n\n"
        .to_owned();
    let mut columns: Vec<_> = Fault::MEASURED.map(Fault::name).to_vec();
    columns.insert(1, BOUND);
    columns.insert(2, "host lost, a leader only");
    columns.push(DOUBLES);
    table(&mut text, part, &columns, |part, name, what| match what {
        DOUBLES => spread(part, name, what, count),
        _ => spread(part, name, what, milliseconds),
    });
    if let Some(disk) = part.median("disk", "durable write") {
        let _ = writeln!(
            text,
            "\nA durable write (write, fsync, rename, fsync of the directory) took {disk:.2} ms on the disk \
             that holds the state of all contenders. `bound, worst` is the maximum that `bossd --check` \
             computes."
        );
    }
    text
}

pub(super) fn of_crowd(part: &Part) -> String {
    let mut text =
        "## Many processes on the host\n\nMilliseconds from SIGKILL of the main process to the start of \
         the first demote hook, and of the next master's action: median (minimum to maximum). The \
         other processes are idle, and have started before or after that main process. With `a daemon`, \
         each promote leaves a process running, which bossd must find. With `a role`, it also searches \
         for the tasks of a role.\n\n"
            .to_owned();
    let columns = crowd::columns();
    let columns: Vec<_> = columns.iter().map(String::as_str).collect();
    table(&mut text, part, &columns, |part, name, what| spread(part, name, what, milliseconds));
    text
}

pub(super) fn of_client(part: &Part) -> String {
    let mut text = "## Wait of a client\n\nA client requests a page at the virtual address every 10 ms, and \
                    sends a ping as often. It keeps its connection, and opens another one if an answer \
                    is late. The figure is the longest time from a request or a ping to the first \
                    answer to it or a later one, in milliseconds: median (minimum to maximum). The \
                    web site runs on all hosts. \
                    `bossctl switchover` is the planned move; keepalived has no such command.\n\n"
        .to_owned();
    table(&mut text, part, &client::columns(), |part, name, what| {
        spread(part, name, what, milliseconds)
    });
    text
}

pub(super) fn of_duties(part: &Part) -> String {
    let mut text =
        "## Cost of addresses and checks\n\nMegabytes (PSS), percent of one processor, and wake-ups of \
         threads per second, with four virtual addresses and four checks and without them, over one \
         minute. Memory is the median of nine readings. bossd has the `GLIBC_TUNABLES` of its unit. \
         `main process` and `worker` are those of the boss; only bossd with checks or tasks has a worker.\n\n"
            .to_owned();
    let all = ["boss", "follower", "main process", "worker"].into_iter();
    let columns = all.flat_map(|it| [duties::memory(it), duties::cpu(it), duties::wake_ups(it)]);
    let columns: Vec<_> = columns.collect();
    let columns: Vec<_> = columns.iter().map(String::as_str).collect();
    table(&mut text, part, &columns, |part, name, what| spread(part, name, what, two_places));
    text.push_str(
        "\nSystem calls of the election's thread for each heartbeat that it sends or answers, counted by \
         strace for ten seconds. They include its waits, timers and keep-alives, and the boss's renewal \
         of the permit. Under strace, more answers reach the boss at once, which saves it calls.\n\n",
    );
    let [boss, follower] = ["boss", "follower"].map(duties::calls);
    table(&mut text, part, &[&boss, &follower], |part, name, what| {
        spread(part, name, what, two_places)
    });
    text.push_str("\nMemory over another minute at rest, after the given number of failovers. Every second failover of \
         boss is caused by a network failure.\n\n");
    let [boss, follower] = ["boss", "follower"].map(duties::memory_later);
    table(&mut text, part, &[duties::FAILOVERS, &boss, &follower], |part, name, what| {
        spread(part, name, what, if what == duties::FAILOVERS { count } else { two_places })
    });
    text
}

pub(super) fn of_http(part: &Part) -> String {
    let mut text =
        "## Cost of the HTTP server\n\nMegabytes (PSS) of the process that talks to the network, and \
         percent of one processor for the HTTP thread, over one minute each: first no requests arrive; then a \
         load balancer asks four times a second and Prometheus every five seconds, and a page is open.\n\n"
            .to_owned();
    let columns = [false, true].map(|asked| [http::memory(asked), http::cpu(asked)]).concat();
    table(&mut text, part, &columns, |part, name, what| spread(part, name, what, three_places));
    text
}

pub(super) fn of_instances(part: &Part) -> String {
    let mut text =
        "## Cost of several clusters on the same servers\n\nMegabytes (PSS) of a host with one and \
         with four clusters, and what they consist of: pages of the program that are changed when it \
         is loaded, libraries, the heap of the main thread, and stacks with the heaps of the other \
         threads. Percent of one processor, the sum of all clusters, over one minute: the hosts that \
         act, and as many that follow. The longest time between two turns of an election loop is in \
         milliseconds.\n\n"
            .to_owned();
    let memory = instances::MEMORY.map(duties::memory);
    let cpu = ["boss", "follower"].map(duties::cpu);
    let columns = memory.iter().chain(&cpu).map(String::as_str).chain([instances::GAP]);
    let columns: Vec<_> = columns.collect();
    table(&mut text, part, &columns, |part, name, what| spread(part, name, what, two_places));
    text
}

pub(super) fn of_observers(part: &Part) -> String {
    let mut text =
        "## A thousand observers\n\nServers that follow the cluster without being members, each attached \
         to two of three voters. Memory (PSS) for each connection at a voter; percent of one processor \
         for the thread of a voter that serves them, while nothing happens. Milliseconds until all are \
         attached at the start, until all have moved when a voter dies that is not the boss, and from \
         the end of the next boss's action until all know it when the boss dies. The longest time \
         between two turns of an election loop covers all of this, and the start of each voter.\n\n"
            .to_owned();
    table(&mut text, part, &observers::COLUMNS, |part, name, what| match what {
        observers::FAILOVERS => spread(part, name, what, count),
        _ => spread(part, name, what, two_places),
    });
    text
}

pub(super) fn of_rush(part: &Part) -> String {
    let mut text =
        "## Four thousand observers at once\n\nAll of them start together, as after an outage of the \
         network. Seconds until the last one is attached to a voter, and to two of the three. One run.\n\n"
            .to_owned();
    table(&mut text, part, &observers::rush::COLUMNS, |part, name, what| match what {
        observers::FAILOVERS => spread(part, name, what, count),
        _ => spread(part, name, what, two_places),
    });
    text
}

pub(super) fn of_memory(part: &Part) -> String {
    let minutes = part.median("run", "minutes").unwrap_or(f64::NAN);
    let mut text = format!(
        "## Memory\n\nMegabytes of all processes of the daemon on one host. Shared pages count in proportion \
         (PSS), and each host runs its own copy of the binary. Median of the three hosts (minimum to \
         maximum): at the start, after {minutes} minutes, right after the given number of failovers, and a \
         minute later. At the start and right after the failovers, each bossd has just been asked for its \
         status. Every second failover of boss is caused by a network failure. For etcd, only the server \
         counts. System libraries are shared by all hosts of the machine, which favours keepalived: it uses \
         the most of them.\n\n"
    );
    let columns = ["start", "idle", "changes", "changes done", "idle again"];
    table(&mut text, part, &columns, |part, name, what| match what {
        "changes" => spread(part, name, what, count),
        _ => spread(part, name, what, two_places),
    });
    text.push_str(
        "\nTime between two turns of the election loop, before the failovers, in milliseconds:\n\n",
    );
    text.push_str(&loop_gaps(part));
    text
}

pub(super) fn of_cpu(part: &Part) -> String {
    let mut text =
        "## CPU\n\nPercent of one processor, all threads, and how often a thread woke up per \
         second, over one minute in which all contenders run side by side.\n\n"
            .to_owned();
    let [boss, follower] = ["boss", "follower"].map(duties::wake_ups);
    let columns = ["boss", "follower", &boss, &follower, CHANGES];
    table(&mut text, part, &columns, |part, name, what| {
        spread(part, name, what, if columns[..2].contains(&what) { two_places } else { count })
    });
    text
}

pub(super) fn of_traffic(part: &Part) -> String {
    let mut text =
        "## Traffic\n\nPer second, both directions together, with Ethernet headers.\n\n".to_owned();
    let columns = ["boss, packets", "boss, bytes", "follower, packets", "follower, bytes", CHANGES];
    table(&mut text, part, &columns, |part, name, what| spread(part, name, what, count));
    text
}

pub(super) fn of_disk(part: &Part) -> String {
    let seconds = part.median("run", "seconds").unwrap_or(f64::NAN);
    let mut text = format!(
        "## Disk writes\n\n`idle`: bytes per second that the kernel wrote for the daemon during the CPU \
         measurement, and fsync calls in {seconds} s, counted by strace. `planned` and `vote`: fsync \
         calls of each host during a planned move, and during an election after the master's network \
         failed. The hosts are the previous master, the next master and the third host.\n\n"
    );
    let idle = ["idle, boss, bytes", "idle, boss, fsyncs", "idle, follower, bytes"];
    let rest = ["idle, follower, fsyncs", "planned, the one before", "planned, the next"];
    let vote = ["planned, the third", "vote, the one before", "vote, the next", "vote, the third"];
    let columns: Vec<_> = idle.into_iter().chain(rest).chain(vote).collect();
    table(&mut text, part, &columns, |part, name, what| spread(part, name, what, count));
    text
}

pub(super) fn of_unwanted(part: &Part) -> String {
    let figure = |what: &str| part.median("run", what).unwrap_or(f64::NAN);
    let mut text = format!(
        "## Unwanted failovers\n\nFailovers in {} minutes, with {} processors kept busy by as many threads \
         and {} % packet loss between all hosts.\n\n",
        figure("minutes"),
        figure("busy processors"),
        figure("loss"),
    );
    table(&mut text, part, &["failovers"], |part, name, what| spread(part, name, what, count));
    text.push_str("\nTime between two turns of the election loop meanwhile, in milliseconds:\n\n");
    text.push_str(&loop_gaps(part));
    text
}

fn loop_gaps(part: &Part) -> String {
    let mut text = String::new();
    let columns = [
        "loop gap p99.9, boss",
        "loop gap, longest, boss",
        "loop gap p99.9, follower",
        "loop gap, longest, follower",
        FAILED,
    ];
    table(&mut text, part, &columns, |part, name, what| match what {
        FAILED => spread(part, name, what, count),
        _ => spread(part, name, what, two_places),
    });
    text
}

/// Demotes that took longer than the fence window.
const FAILED: &str = "demotes that failed";
const DOUBLES: &str = "two at once";
/// Shown only if there were any.
const CHANGES: &str = "changes meanwhile";
