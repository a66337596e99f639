//! Makes the requests of the check, with the client or the program that the daemon would use.

use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::sync::atomic::AtomicBool;

use store::check::{Figures, Unfit, check, check_in_use};
use store::probe::{ProbeResult, Tries, probe};
use store::{Client, Store};
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::LocalSet;

use super::subject::CheckedStore;
use crate::config;
use crate::executor::runner::tree::become_subreaper;
use crate::names::{Found, Question};
use crate::program_store::ProgramStore;
use crate::state::record::{is_of_other_ids, named_cluster, other_cluster, other_data};

/// What the check has found.
pub(super) struct Findings {
    /// The cluster whose record is there.
    pub(super) used_by: Option<String>,
    pub(super) figures: Figures,
    pub(super) ignores_credentials: bool,
    /// The store's answers to a probe do not show whether this server may write the cluster's record.
    pub(super) is_permission_unknown: bool,
}

impl CheckedStore {
    /// Returns how long the store takes, or why it cannot have a vote.
    pub(super) fn try_out(&self) -> Result<Findings, String> {
        // bossd itself checks the same store, also while this check runs.
        let host = config::host_name().unwrap_or_default();
        let suffix = format!(".check-{host}-by-hand");
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        if self.place.program().is_some() {
            return self.try_out_program(&runtime, suffix);
        }
        let addresses = addresses(self.place.host())?;
        let tries = addresses.len().min(MOST_HOSTS);
        let store = |place| Client::new(place, self.credentials.clone(), &self.authorities);
        let record = store(self.place.clone())?;
        record.set_addresses(addresses);
        let beside = store(self.place.beside(&suffix))?.with_addresses_of(&record);
        LocalSet::new().block_on(&runtime, self.check_both(record, beside, tries))
    }

    /// Runs the program as the worker does. A signal ends its runs as a timeout does.
    fn try_out_program(&self, runtime: &Runtime, suffix: String) -> Result<Findings, String> {
        become_subreaper().map_err(|error| error.to_string())?;
        let (address, caller) = (&self.address, &self.program);
        let store =
            |beside| ProgramStore { address: address.clone(), beside, caller: caller.clone() };
        let local = LocalSet::new();
        let findings = local.block_on(runtime, async {
            let mut check = pin!(self.check_both(store(None), store(Some(suffix)), 1));
            tokio::select! {
                biased;
                // Each run has its own process group, which Ctrl-C does not reach.
                ended = interruption() => ended.map_err(|error| error.to_string())?,
                findings = &mut check => return findings,
            }
            // A call ends only while it is polled.
            tokio::select! {
                biased;
                () = caller.stop() => {}
                _ = check => {}
            }
            Err("the check was interrupted".to_owned())
        });
        // The check can end before a call that it has given up.
        local.block_on(runtime, caller.stop());
        findings
    }

    /// Checks that the place of the record is free or has the cluster's record, and then the object
    /// beside it. Each of the `tries` of the first read goes to another host of the store.
    async fn check_both<S: Store + 'static>(
        &self,
        record: S,
        beside: S,
        tries: usize,
    ) -> Result<Findings, String> {
        let mut found = store::check::first_read(&record).await;
        for _ in 1..tries {
            if found.is_err() {
                found = record.read().await;
            }
        }
        let found = found.map_err(|why| Unfit::Unreachable(why.to_string()).to_string())?;
        if let Some(why) = found.as_ref().and_then(|object| other_data(&object.bytes)) {
            return Err(why.to_owned());
        }
        let bytes = found.map_or_default(|object| object.bytes);
        let used_by = named_cluster(&bytes);
        let has_other_authority = |ids: &Vec<_>| is_of_other_ids(&bytes, ids);
        if let (Some(own), Some(other)) = (&self.cluster, &used_by)
            && (own != other || self.new_ids.as_ref().is_some_and(has_other_authority))
        {
            return Err(other_cluster(other));
        }
        let ignores_credentials = record.ignores_credentials();
        let beside = Rc::new(beside);
        // A boss that acts alone must be able to renew its promise meanwhile.
        let checked = if used_by.is_some() {
            check_in_use(Rc::clone(&beside), &AtomicBool::new(false)).await
        } else {
            check(Rc::clone(&beside)).await
        };
        let figures = checked.map_err(|unfit| self.refusal(&unfit))?;
        // Without a configuration, the record may be that of another cluster.
        let is_own = used_by.is_some() && used_by == self.cluster;
        let probed = probe(&*beside, is_own.then_some(&record), Tries::Several).await;
        let is_permission_unknown = match probed {
            ProbeResult::Forbidden(why) | ProbeResult::Unclear(why) => return Err(why),
            ProbeResult::IgnoresCondition => return Err(self.refusal(&Unfit::IgnoresCondition)),
            ProbeResult::Passed => false,
            ProbeResult::NotBeside | ProbeResult::Impossible => {
                is_own && self.place.program().is_none()
            }
        };
        Ok(Findings { used_by, figures, ignores_credentials, is_permission_unknown })
    }

    /// The daemons have their own results, which may be good by chance.
    fn refusal(&self, unfit: &Unfit) -> String {
        let is_in_use = unfit.is_proven() && self.in_use.as_ref() == Some(&self.address);
        format!("{unfit}{}", if is_in_use { IN_USE } else { "" })
    }
}

const IN_USE: &str = "\nThe cluster uses this store, and bossd does not learn this result. If `bossctl \
                      status` shows that it still votes, move the record or remove its member \
                      (boss-witness(7)).";

/// A request to a host that does not answer takes five seconds.
const MOST_HOSTS: usize = 3;

/// Waits for a signal that would end this process.
async fn interruption() -> io::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    tokio::select! {
        _ = interrupt.recv() => Ok(()),
        _ = terminate.recv() => Ok(()),
        _ = hangup.recv() => Ok(()),
    }
}

fn addresses(host: &str) -> Result<Vec<std::net::SocketAddr>, String> {
    match Question::Host(host.to_owned()).answer() {
        Ok(Found::Addresses(found)) => Ok(found),
        Ok(other) => Err(format!("{host}: unexpected answer {other:?}")),
        Err(why) => Err(format!("the address of {host} cannot be looked up: {why}")),
    }
}
