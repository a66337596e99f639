//! The executor's part in renewing certificates: it creates the key of this server and installs its
//! new certificate, and signs those of the members if it has the authority.

use election::{Moment, Span};
use tracing::info;

use super::Daemon;
use crate::executor::authority::OfferResult;
use crate::executor::blocking::run_within;
use crate::executor::renewal::RenewalStep;
use crate::ipc::{Part, RenewalNews, RenewalOrder, ToElector};
use crate::journal;
use crate::local_task::spawn_local;
use crate::tls::renewal::{RenewalAnswer, RenewalRequest};
use crate::tls::{TlsMaterial, signing};

/// How long to wait for the disk with the authority.
const SIGNING: Span = Span::from_secs(10);

impl Daemon {
    #[inline(never)]
    pub(super) fn handle_renewal(&mut self, now: Moment, order: RenewalOrder) {
        let Some(serving) = &self.environment.serving else { return };
        let in_use = serving.tls.clone();
        match order {
            RenewalOrder::Request => {
                if let Err(why) = self.renewal.request(now, in_use) {
                    self.tell(ToElector::Renewal(RenewalNews::Requested(Err(why))));
                }
            }
            RenewalOrder::Install(new) => {
                let config = &self.environment.config;
                let names = (config.cluster.name.clone(), config.node.name.to_string());
                if let Err(why) = self.renewal.install(now, in_use, new, names) {
                    self.tell(ToElector::Renewal(RenewalNews::Installed(Err(why))));
                }
            }
            RenewalOrder::Sign { node, request } => self.sign(node, request, in_use),
            RenewalOrder::Completed(stage) => self.authority.completed(now, stage),
        }
    }

    /// Continues the renewal of this server's certificate, and reports changes of the authority.
    pub(super) fn go_on_with_renewal(&mut self, now: Moment) {
        match self.renewal.ended() {
            Some(RenewalStep::Requested(made)) => {
                let made = made.map(|(key, request)| {
                    self.renewal.keep(key);
                    request
                });
                self.tell(ToElector::Renewal(RenewalNews::Requested(made)));
            }
            Some(RenewalStep::Installed(Ok(trial))) => {
                self.renewal.trial = Some(trial);
                self.reloads.ask_for_certificates();
            }
            Some(RenewalStep::Installed(Err(why))) => {
                self.tell(ToElector::Renewal(RenewalNews::Installed(Err(why))));
            }
            Some(RenewalStep::Settled(outcome)) => {
                self.tell(ToElector::Renewal(RenewalNews::Installed(outcome)));
            }
            None => {}
        }
        let Some(serving) = &self.environment.serving else { return };
        if self.reloads.is_idle() {
            self.renewal.settle(now, &serving.tls);
        }
        let directory = self.environment.config.tls.authority.as_deref();
        if let Some(found) = self.authority.look(now, directory, &serving.tls) {
            self.tell_authority(found);
        }
    }

    /// Tells the elector whether it can offer certificates to the members.
    pub(super) fn tell_authority(&self, found: OfferResult) {
        let (offer, why) = match found {
            Ok(offer) => (offer, None),
            Err(why) => (None, Some(why)),
        };
        self.tell(ToElector::Renewal(RenewalNews::Offer(offer)));
        self.tell(ToElector::Trouble { with: Part::Authority, why });
    }

    fn sign(&self, node: String, request: RenewalRequest, in_use: TlsMaterial) {
        let Some(elector) = &self.elector else { return };
        let (elector, config) = (elector.to.clone(), &self.environment.config);
        let (directory, cluster) = (config.tls.authority.clone(), config.cluster.name.clone());
        spawn_local(async move {
            let name = node.clone();
            let work = move || -> RenewalAnswer {
                let directory = directory.ok_or("[tls] authority is not set there")?;
                signing::sign(&directory, &request, (&cluster, &name), &in_use)
                    .map_err(|error| error.to_string())
            };
            let late = || Err("the disk with the authority does not answer".to_owned());
            let answer = run_within(SIGNING, work).await.unwrap_or_else(late);
            if answer.is_ok() {
                let peer = node.as_str();
                info!(
                    message_id = journal::CERTIFICATE_ISSUED,
                    boss_peer = peer,
                    "issued a new certificate for {peer}, which has asked for it"
                );
            }
            elector.send(ToElector::Renewal(RenewalNews::Signed { node, answer }));
        });
    }
}
