//! Finds, ends and reaps the processes of hooks on a thread. Reading about a process or a control group
//! waits for locks of the kernel, which a process on a disk that hangs may hold. The permit's loop gets
//! the answers as events, and a transition waits for them only for a limited time. A search that has
//! not ended by then counts as a surviving process until it ends, so that no process of a hook is
//! overlooked.

use std::cell::Cell;
use std::io;
use std::path::PathBuf;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use election::Span;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::runtime;
use tokio::sync::{mpsc, oneshot};
use tokio::task::LocalSet;

use super::groups::Group;
use super::survivors::{Survivors, Whose};
use super::tree::orphans::TasksOf;
use super::tree::searches::Searches;
use super::tree::{Bystanders, Spared, UNTIL_KILL, Watched};
use crate::clock;
use crate::hooks::plan::{Call, HookEvent};
use crate::local_task::spawn_local;

/// A handle to the thread, which ends with it.
#[derive(Debug)]
pub(super) struct HookProcesses {
    requests: mpsc::UnboundedSender<SearchJob>,
    survivors: Survivors,
    /// The number of the last search.
    searches: Cell<u64>,
    /// The main process of the last hook. It stands for a search that has not ended.
    hook: Cell<i32>,
    /// What the next search before the demote hooks may find, and the next one after them.
    background: Cell<Whose>,
    work: Cell<Whose>,
    /// The request to reap orphans is waiting.
    reaps: Arc<AtomicBool>,
}

/// The thread begins requests in their order.
type SearchJob = Box<dyn FnOnce(Rc<Searches>) -> Pin<Box<dyn Future<Output = ()>>> + Send>;

struct Search<T> {
    number: u64,
    answer: oneshot::Receiver<T>,
    /// It counts among these while it is held up.
    survivors: Survivors,
    /// The process that stands for it then, if that is not the last hook.
    process: Option<i32>,
}

/// What a search finds.
trait SearchResult: Send + 'static {
    /// The processes that have survived SIGKILL.
    fn left(&self) -> &[i32];
}

impl SearchResult for Vec<i32> {
    fn left(&self) -> &[i32] {
        self
    }
}

impl SearchResult for Bystanders {
    fn left(&self) -> &[i32] {
        &[]
    }
}

impl HookProcesses {
    /// Starts the thread. No search touches the `spared` processes.
    pub(super) fn start(spared: Spared) -> io::Result<Self> {
        let runtime = runtime::Builder::new_current_thread().enable_io().build()?;
        let (requests, mut waiting) = mpsc::unbounded_channel::<SearchJob>();
        thread::Builder::new().name("processes".to_owned()).spawn(move || {
            LocalSet::new().block_on(&runtime, async {
                let searches = Rc::new(Searches::new(spared));
                while let Some(request) = waiting.recv().await {
                    spawn_local(request(searches.clone()));
                }
            });
            // A thread that the kernel holds is not waited for.
            runtime.shutdown_background();
        })?;
        Ok(Self {
            requests,
            survivors: Survivors::default(),
            searches: Cell::new(0),
            hook: Cell::new(std::process::id().cast_signed()),
            background: Cell::default(),
            work: Cell::default(),
            reaps: Arc::default(),
        })
    }

    /// Returns the processes of hooks that have survived SIGKILL.
    pub(super) fn survivors(&self) -> &Survivors {
        &self.survivors
    }

    /// As `Runner::promote_begins`.
    pub(super) fn promote_begins(&self) {
        self.background.set(Whose::Promote);
        self.work.set(Whose::Promote);
        self.tell(Searches::promote_begins);
    }

    /// As `Runner::inherit_work`.
    pub(super) fn inherit_work(&self, run_directory: PathBuf) {
        self.work.set(Whose::Promote);
        self.tell(move |searches| searches.inherit_work(&run_directory));
    }

    /// As `Runner::demote_begins`.
    pub(super) async fn demote_begins(&self, ends_background: bool, has: Span) -> Vec<i32> {
        let search =
            self.ask(move |searches| async move { searches.demote_begins(ends_background).await });
        self.wait(search, self.patience_of(has), self.background.take()).await.unwrap_or_default()
    }

    /// As `Runner::end_work`.
    pub(super) async fn end_work(&self, transition: &str, cut: impl Future) -> Vec<i32> {
        let (mut cut, whose) = (pin!(cut), self.work.take());
        let is_urgent = tokio::select! {
            biased;
            _ = cut.as_mut() => true,
            () = std::future::ready(()) => false,
        };
        // The processes have time to end in order until the sender is dropped.
        let (time, time_is_over) = oneshot::channel::<()>();
        let time = (!is_urgent).then_some(time);
        let transition = transition.to_owned();
        let mut search = self
            .ask(move |searches| async move { searches.end_work(&transition, time_is_over).await });
        if time.is_some() {
            tokio::select! {
                biased;
                left = &mut search.answer => return left.unwrap_or_default(),
                _ = cut => {}
                _ = clock::pause(UNTIL_KILL) => {}
            }
        }
        drop(time);
        self.wait(search, self.patience(), whose).await.unwrap_or_default()
    }

    /// Call this before a hook starts, if its background processes are to end.
    pub(super) fn hook_begins(&self) {
        self.tell(Searches::hook_begins);
    }

    /// Call this after that hook. Returns the processes of a demote that have survived SIGKILL.
    pub(super) async fn hook_ended(&self, call: &Call, succeeded: bool) -> Vec<i32> {
        let (call, whose) = (call.clone(), Whose::of(call.event));
        let search =
            self.ask(move |searches| async move { searches.hook_ended(&call, succeeded).await });
        self.wait(search, self.patience(), whose).await.unwrap_or_default()
    }

    /// Call this right before the hook with this main process starts. Returns the processes that are
    /// not its own, or `None` if the kernel does not answer in time.
    pub(super) async fn before(&self, main: u32, call: &Call) -> Option<Bystanders> {
        self.hook.set(main.cast_signed());
        if self.survivors.searches() >= MOST {
            return None;
        }
        let search = self.ask(move |_| async move { Searches::before(main) });
        let has = Span::from_millis(call.facts.deadline_ms);
        // A demote does not wait for a slow kernel.
        let is_demote = call.event == HookEvent::Demote;
        let patience = if is_demote { self.patience_of(has) } else { has.part(2) };
        self.wait(search, patience, Whose::Others).await
    }

    /// Kills the process tree of a hook, and its control group. Returns the processes that have
    /// survived SIGKILL.
    pub(super) async fn kill(
        &self,
        main: u32,
        group: Option<Arc<Group>>,
        bystanders: Bystanders,
        event: HookEvent,
    ) -> Vec<i32> {
        let search = self.ask(move |searches| async move {
            searches.kill(main, group.as_deref(), &bystanders.of_event(event)).await
        });
        if let Some(left) = self.wait(search, self.patience(), Whose::of(event)).await {
            return left;
        }
        // The thread may not have sent a signal yet.
        let main = main.cast_signed();
        let _ = killpg(Pid::from_raw(main), Signal::SIGKILL);
        vec![main]
    }

    /// The same for a hook that runs as a unit.
    pub(super) async fn kill_unit(&self, unit: &str, main: Watched, event: HookEvent) -> Vec<i32> {
        self.hook.set(main.pid());
        let unit = unit.to_owned();
        let search = self.ask(move |_| async move { Searches::kill_unit(&unit, main).await });
        self.wait(search, self.patience(), Whose::of(event))
            .await
            .unwrap_or_else(|| vec![main.pid()])
    }

    /// As `Runner::end_worker`.
    pub(super) async fn end_worker(
        &self,
        whose: TasksOf,
        worker: Option<u32>,
        survivors: &Survivors,
    ) -> Vec<i32> {
        let kill =
            move |searches: Rc<Searches>| async move { searches.end_worker(whose, worker).await };
        let search =
            Search { process: worker.map(u32::cast_signed), ..self.ask_among(survivors, kill) };
        self.wait(search, self.patience(), Whose::Tasks).await.unwrap_or_default()
    }

    /// Reaps orphans of hooks that have ended.
    pub(super) fn reap(&self) {
        // While a search is held up, this would be, too. The end of another child asks again.
        if self.survivors.searches() > 0 || self.reaps.swap(true, Ordering::AcqRel) {
            return;
        }
        let reaps = self.reaps.clone();
        self.tell(move |searches| {
            // First, so that a process that ends from now on is not overlooked.
            reaps.store(false, Ordering::Release);
            searches.reap();
        });
    }

    /// Requests a search.
    fn ask<T: SearchResult, F: Future<Output = T> + 'static>(
        &self,
        search: impl FnOnce(Rc<Searches>) -> F + Send + 'static,
    ) -> Search<T> {
        self.ask_among(&self.survivors, search)
    }

    /// The same for a search that counts among these `survivors` while it is held up.
    fn ask_among<T: SearchResult, F: Future<Output = T> + 'static>(
        &self,
        survivors: &Survivors,
        search: impl FnOnce(Rc<Searches>) -> F + Send + 'static,
    ) -> Search<T> {
        let number = self.searches.get() + 1;
        self.searches.set(number);
        let (reply, answer) = oneshot::channel();
        let (survivors, told) = (survivors.clone(), survivors.clone());
        let request: SearchJob = Box::new(move |searches| {
            Box::pin(async move {
                // An error means that the transition went on without the answer.
                if let Err(found) = reply.send(search(searches).await) {
                    told.search_ended(number, found.left());
                }
            })
        });
        let _ = self.requests.send(request);
        Search { number, answer, survivors, process: None }
    }

    /// Requests work that has no result.
    fn tell(&self, work: impl FnOnce(&Searches) + Send + 'static) {
        let request: SearchJob = Box::new(move |searches| Box::pin(async move { work(&searches) }));
        // The thread runs as long as this handle.
        let _ = self.requests.send(request);
    }

    /// Returns how long a demote with this time can wait for a search.
    fn patience_of(&self, has: Span) -> Span {
        has.part(8).min(self.patience())
    }

    /// Returns how long a demote can wait for a search.
    fn patience(&self) -> Span {
        if self.survivors.searches() > 0 { WHILE_HELD_UP } else { PATIENCE }
    }

    /// Returns the result of a search, or `None` if it does not come in time. The search then counts
    /// as a survivor until it ends.
    async fn wait<T: SearchResult>(
        &self,
        mut search: Search<T>,
        patience: Span,
        whose: Whose,
    ) -> Option<T> {
        tokio::select! {
            biased;
            found = &mut search.answer => return found.ok(),
            _ = clock::pause(patience) => {}
        }
        let process = search.process.unwrap_or(self.hook.get());
        search.survivors.search_goes_on(search.number, process, whose);
        // From here on the thread cannot reply, and records what it finds.
        search.answer.close();
        let found = search.answer.try_recv().ok()?;
        search.survivors.search_ended(search.number, &[]);
        Some(found)
    }
}

/// How long a transition waits for an answer about processes. A search that ends processes takes a
/// quarter of this, and most others less than a millisecond.
pub(super) const PATIENCE: Span = Span::from_millis(200);
/// The same while an earlier search is held up.
const WHILE_HELD_UP: Span = Span::from_millis(5);
/// While this many searches are held up, no other hook asks before it starts. Requests that end
/// processes are still made, so that nothing is left once the kernel answers. In the end, a demote
/// is retried only once a minute.
const MOST: usize = 16;

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a test may wait")]
mod tests {
    use std::os::unix::process::{CommandExt, ExitStatusExt};
    use std::process::Command;

    use super::*;
    use crate::executor::bench::{eventually, run};
    use crate::hooks::plan::tests::call_of;

    #[test]
    fn a_hook_whose_processes_cannot_be_searched_for_counts_as_a_survivor_until_they_can() {
        run(async {
            let processes = HookProcesses::start(Spared::default()).expect("a thread");
            let call = call_of("10-a").limited(false, 1_000);
            let mut hook = Command::new("sleep").arg("60").process_group(0).spawn().expect("sleep");
            let (main, pid) = (hook.id(), hook.id().cast_signed());
            let bystanders = processes.before(main, &call).await.expect("the kernel answers");

            // This blocks the thread like a process that the kernel holds.
            let (go_on, wait) = std::sync::mpsc::channel::<()>();
            processes.tell(move |_| {
                let _ = wait.recv();
            });
            assert_eq!(processes.kill(main, None, bystanders, call.event).await, [pid]);
            assert_eq!(hook.wait().expect("ours").signal(), Some(9), "killed without the thread");
            assert_eq!(processes.survivors().still_there().await, [pid]);
            assert!(processes.before(main, &call).await.is_none(), "no other hook may start");

            drop(go_on);
            eventually(|| processes.survivors().known().is_empty()).await;
            assert!(processes.before(main, &call).await.is_some());
        });
    }

    #[test]
    fn the_work_of_a_boss_is_ended_later_however_many_searches_are_held_up() {
        run(async {
            let processes = HookProcesses::start(Spared::default()).expect("a thread");
            let (go_on, wait) = std::sync::mpsc::channel::<()>();
            processes.tell(move |_| {
                let _ = wait.recv();
            });
            for search in (1_000..).take(MOST) {
                processes.survivors().search_goes_on(search, 1, Whose::Others);
            }
            processes.end_work("t", std::future::ready(())).await;
            assert_eq!(processes.survivors().searches(), MOST + 1, "it is still to be done");
            drop(go_on);
            eventually(|| processes.survivors().searches() == MOST).await;
        });
    }

    #[test]
    fn the_tasks_of_a_role_have_not_ended_while_the_search_for_them_is_held_up() {
        run(async {
            let processes = HookProcesses::start(Spared::default()).expect("a thread");
            let mut worker = Command::new("sleep").arg("60").spawn().expect("sleep");
            let (go_on, wait) = std::sync::mpsc::channel::<()>();
            processes.tell(move |_| {
                let _ = wait.recv();
            });
            let of_roles = Survivors::default();
            let left = processes.end_worker(TasksOf::Role, Some(worker.id()), &of_roles).await;
            of_roles.add(&left);
            let counted = of_roles.still_there().await;
            drop(go_on);
            assert_eq!(worker.wait().expect("ours").signal(), Some(9));
            assert_eq!(counted, [worker.id().cast_signed()]);
            eventually(|| of_roles.known().is_empty()).await;
        });
    }

    #[test]
    fn a_short_demote_does_not_wait_long_for_the_kernel() {
        let processes = HookProcesses::start(Spared::default()).expect("a thread");
        assert_eq!(processes.patience_of(Span::from_millis(40)), Span::from_millis(5));
        assert_eq!(processes.patience_of(Span::from_secs(30)), PATIENCE);
    }
}
