//! The binary of the daemon: runs the requested job and returns its exit status.

use std::process::ExitCode;

use bossd::args::{ProgramMode, parse_args};
use bossd::executor::runner::{gate, run_as};
use bossd::{check, elector, executor, logging, memory, names, store_check, sys};

fn main() -> ExitCode {
    logging::abort_on_panic();
    if let Some(call) = gate::asked_for() {
        return ExitCode::from(gate::run(call));
    }
    if let Some(layout) = memory::Layout::of_bossd() {
        memory::set_layout(layout);
    }
    sys::keep_heap_small();
    let args = parse_args();
    let status = match args.mode {
        ProgramMode::Run => executor::run(&args.config, args.effects),
        ProgramMode::Check(how) => check::run(&args.config, &how),
        ProgramMode::CheckStore(how) => store_check::run(&args.config, &how),
        ProgramMode::CleanUp => executor::clean_up::run(&args.config, args.effects),
        ProgramMode::ByHand => executor::by_hand::run(&args.config),
        ProgramMode::StandIn { records } => {
            executor::stand_in::run(&records, &args.config, args.effects)
        }
        ProgramMode::Elector => elector::run(),
        ProgramMode::Worker => executor::worker::run::run(),
        ProgramMode::BossTarget { target, event } => {
            executor::followers::follow::run(&target, &event)
        }
        ProgramMode::RunAs(words) => run_as::run(&words),
        ProgramMode::LookUp(question) => names::run(&question),
    };
    logging::end();
    ExitCode::from(status)
}
