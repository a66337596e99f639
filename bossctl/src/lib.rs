//! The implementation of `bossctl`. [`args`] parses the command line, [`verbs`] sends the requests
//! to the daemon, [`render`] formats the replies, and [`exit`] maps the result to an exit code.
//! [`watch`] shows the cluster on the whole screen. [`ca`] creates certificates without a daemon,
//! [`join`] asks the member of another server for one, and [`playground`] starts daemons of its
//! own. [`import`] turns the configuration of keepalived into [`cluster_files`]. bossctl never
//! parses cluster.toml and makes no decisions about the cluster. [`instances`] finds the daemons of
//! a server that has several clusters.
#![forbid(unsafe_code)]

pub mod args;
pub mod bundle;
pub mod ca;
pub mod cluster_files;
pub mod exit;
pub mod import;
pub mod instances;
pub mod join;
pub mod playground;
pub mod render;
mod screen;
mod shell_word;
pub mod verbs;
pub mod watch;

use std::io::IsTerminal;

use args::{Args, Verb};
use exit::{Exit, Failure};
use instances::Server;

/// Runs the command and reports any error to the user.
pub fn run(args: &Args) -> Exit {
    if !std::io::stdout().is_terminal() {
        render::for_programs();
    }
    if let Some(instance) = &args.instance {
        render::about(&Server::this().named(instance));
    }
    match dispatch(args) {
        Ok(exit) => exit,
        Err(failure) => failure.show(),
    }
}

fn dispatch(args: &Args) -> Result<Exit, Failure> {
    match &args.verb {
        Verb::Status(status) => verbs::status::status(args, status),
        Verb::Explain(explain) => verbs::tell::explain(&args.daemon()?, explain),
        Verb::History(history) => verbs::tell::history(&args.daemon()?, history),
        Verb::Watch => watch::watch(&args.daemon()?),
        Verb::Wait(wait) => verbs::condition::wait(&args.daemon()?, wait),
        Verb::Assert(assert) => verbs::condition::assert(&args.daemon_of_caller()?, assert),
        Verb::Drain(drain) => verbs::change::drain(&args.daemon()?, drain),
        Verb::Undrain(undrain) => verbs::change::undrain(&args.daemon()?, undrain),
        Verb::Pause(pause) => verbs::change::pause(&args.daemon()?, pause),
        Verb::Resume => verbs::change::resume(&args.daemon()?),
        Verb::Clear(clear) => verbs::change::clear(&args.daemon()?, clear),
        Verb::Resign(resign) => verbs::change::resign(&args.daemon()?, resign.force, &resign.how),
        Verb::ForceResign(resign) => verbs::change::resign(&args.daemon()?, true, &resign.how),
        Verb::Switchover(switchover) => verbs::change::switchover(&args.daemon()?, switchover),
        Verb::Say(say) => verbs::change::say(&args.daemon()?, say),
        Verb::Member(member) => verbs::member::member(&args.daemon()?, member),
        Verb::Apply(apply) => verbs::apply::apply(&args.daemon()?, apply),
        Verb::ConfirmDead(dead) => verbs::confirm::confirm_dead(&args.daemon()?, dead),
        Verb::ForceNewCluster(anew) => verbs::confirm::force_new_cluster(&args.daemon()?, anew),
        Verb::Hooks(args::Hooks::List(list)) => verbs::tell::hooks(&args.daemon()?, list),
        Verb::Hooks(args::Hooks::Run(run)) => verbs::tell::plan(&args.daemon()?, run),
        Verb::Task(task) => verbs::task::task(&args.daemon()?, task),
        Verb::Config(args::Config::Check(check)) => verbs::config::check(args.named(), check),
        Verb::Store(args::Store::Check(check)) => verbs::store::check(args.named(), check),
        Verb::Reload(reload) => verbs::request_reload::reload(&args.daemon()?, reload),
        Verb::Ca(ca) => verbs::ca::ca(args, ca),
        Verb::Token(token) => verbs::token::token(&args.daemon()?, token),
        Verb::Join(join) => verbs::join::join(join),
        Verb::InstallBundle(install) => verbs::install::install(install),
        Verb::Import(import) => verbs::import::import(import),
        Verb::Playground(args) => playground::playground(args),
        Verb::Completions(completions) => verbs::completions::completions(completions),
        Verb::Version => verbs::version(),
    }
}
