//! Chooses the runs of a case. Each run has its faults in a single step, so that no failure in one step hides the
//! faults of another.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};

use super::allowances::EXACT_DELETION;
use super::case::{Action, Case};
use super::evidence::Evidence;
use super::run::{Ending, Run};
use super::table::Table;
use super::{Fault, FaultKind, Feature, Options, Partition, View, Violation};

const MAX_CALLS: usize = 5000;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Injection {
    Crash,
    PowerLoss,
    CrashThenPowerLoss,
    IoError,
    JournalLoss,
}

impl Injection {
    const ALL: [Self; 5] = [Self::Crash, Self::PowerLoss, Self::CrashThenPowerLoss, Self::IoError, Self::JournalLoss];

    fn needs(self) -> &'static [Feature] {
        match self {
            Self::Crash => &[Feature::CrashPoints],
            Self::PowerLoss | Self::CrashThenPowerLoss => &[Feature::CrashPoints, Feature::PowerLoss],
            Self::IoError => &[Feature::IoErrors],
            Self::JournalLoss => &[Feature::JournalLoss],
        }
    }

    pub fn at_call(self) -> Option<FaultKind> {
        match self {
            Self::JournalLoss => None,
            Self::IoError => Some(FaultKind::Error),
            _ => Some(FaultKind::Crash),
        }
    }

    /// Returns whether the crash that this fault causes is a power loss.
    pub fn loses_power(self) -> bool {
        matches!(self, Self::PowerLoss | Self::JournalLoss)
    }
}

/// Describes one run.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    /// Decides which crashes lose power, even if there is no `call`.
    pub injection: Injection,
    /// The step of the fault. Earlier steps have only process crashes.
    pub step: usize,
    pub call: Option<usize>,
    /// A fault in the recovery that follows the first.
    pub second: Option<Fault>,
    /// Replaces the crashes and snapshots before the step with the ops that they commit.
    pub direct: bool,
    pub detour: Option<Detour>,
    /// Gives no recovery the messages that are checkpointed.
    pub withholds: bool,
}

impl Plan {
    fn new(injection: Injection, step: usize) -> Self {
        Self { injection, step, call: None, second: None, direct: false, detour: None, withholds: false }
    }
}

/// Another way to go on after a fault. The usual way repeats the request, which can repair the damage.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Detour {
    /// Restarts the replica even if it lives on, and catches up with ops instead of a snapshot.
    RestartAtOnce,
    /// Sends the append that follows a failed removal, and then restarts the replica.
    SkipRetry,
}

#[derive(Default)]
pub struct CaseResult {
    pub tested: BTreeSet<String>,
    /// The earliest violation of each guarantee.
    pub violations: BTreeMap<String, Violation>,
    /// Deletions may stop below their offset.
    pub inexact: bool,
    pub evidence: Evidence,
}

/// What the runs of one case share.
pub struct Context<'a, P> {
    pub case: &'a Case,
    pub options: &'a Options,
    pub create: &'a dyn Fn() -> Result<P>,
    /// The outcomes after each step, and those of a crash within it.
    pub after: Vec<Table>,
    pub interrupted: Vec<Table>,
}

pub fn run_case<P: Partition>(case: &Case, options: &Options, create: &dyn Fn() -> Result<P>) -> Result<CaseResult> {
    let after = case.steps.iter().map(|step| Table::new(&step.outcomes, options)).collect();
    let interrupted = case.steps.iter().map(|step| Table::new(&step.interrupted, options)).collect();
    let inexact = options.waived.iter().any(|name| name == EXACT_DELETION);
    let context = Context { case, options, create, after, interrupted };
    let mut runner = Runner { context, result: CaseResult { inexact, ..Default::default() }, after_crash: Vec::new() };

    runner.run_without_faults()?;
    for step in 0..case.steps.len() {
        runner.after_crash.clear();
        for injection in Injection::ALL {
            if injection.needs().iter().all(|&feature| options.has(feature)) && runner.takes(step, injection) {
                runner.inject(Plan::new(injection, step))?;
            }
        }
    }
    Ok(runner.result)
}

struct Runner<'a, P> {
    context: Context<'a, P>,
    result: CaseResult,
    /// The recoveries of the runs with a process crash in the current step, by the call of that crash.
    after_crash: Vec<Vec<View>>,
}

impl<P: Partition> Runner<'_, P> {
    fn run(&mut self, plan: Plan) -> Result<Ending> {
        Run::new(&self.context, &mut self.result, plan).follow()
    }

    fn run_without_faults(&mut self) -> Result<()> {
        let mut plan = Plan::new(Injection::Crash, 0);
        let mut ending = self.run(plan)?;
        if self.context.options.has(Feature::PowerLoss) {
            let after_crashes = ending.recoveries;
            plan.injection = Injection::PowerLoss;
            ending = self.run(plan)?;
            self.result.evidence.power_lost = ending.recoveries != after_crashes;
        }
        if ending.failed.is_none() {
            // What this run finds is no violation, because a partition may rely on its journal.
            let mut ignored = CaseResult { inexact: self.result.inexact, ..Default::default() };
            let withheld = Run::new(&self.context, &mut ignored, Plan { withholds: true, ..plan }).follow()?;
            self.result.evidence.needs_journal = withheld.failed.is_some();
        }
        Ok(())
    }

    /// Compares a run that has a power loss at a call with the one that has a process crash there.
    fn compare_with_crash(&mut self, injection: Injection, call: usize, recoveries: Vec<View>) {
        if injection == Injection::Crash {
            self.after_crash.push(recoveries);
        } else if injection == Injection::PowerLoss {
            self.result.evidence.power_lost |= self.after_crash.get(call).is_some_and(|crash| *crash != recoveries);
        }
    }

    fn takes(&self, step: usize, injection: Injection) -> bool {
        let steps = &self.context.case.steps;
        match (injection, steps[step].action) {
            (Injection::JournalLoss, Action::Install) => {
                self.context.options.has(Feature::Snapshots) && steps[step - 1].action != Action::Recover
            }
            (Injection::JournalLoss, action) => action == Action::Recover,
            _ => steps[step].faults() > 0,
        }
    }

    /// Runs the plan with its fault at each call of its step, if the step succeeds without a fault.
    fn inject(&mut self, mut plan: Plan) -> Result<()> {
        if self.run(plan)?.failed_by(plan.step) {
            plan.direct = true;
            if self.run(plan)?.failed_by(plan.step) {
                return Ok(());
            }
        }
        for call in 0..MAX_CALLS {
            plan.call = Some(call);
            let ending = self.run(plan)?;
            let Some(kind) = plan.injection.at_call().filter(|_| ending.faults > 0) else { return Ok(()) };
            self.compare_with_crash(plan.injection, call, ending.recoveries);
            self.result.evidence.note_fault_in(&self.context.case.steps[plan.step]);
            for detour in ending.detours {
                self.run(Plan { detour: Some(detour), ..plan })?;
            }
            if !self.result.evidence.reached.contains(&kind) {
                self.result.evidence.reached.push(kind);
            }
            for &kind in self.second_faults(plan) {
                self.inject_second(plan, kind)?;
            }
        }
        bail!("a request makes more than {MAX_CALLS} calls")
    }

    fn second_faults(&self, plan: Plan) -> &'static [FaultKind] {
        let (step, options) = (&self.context.case.steps[plan.step], self.context.options);
        match plan.injection {
            _ if step.faults() < 2 || step.action == Action::Recover => &[],
            Injection::Crash if options.has(Feature::PowerLoss) => &[],
            Injection::IoError | Injection::JournalLoss => &[],
            _ if options.has(Feature::IoErrors) => &[FaultKind::Crash, FaultKind::Error],
            _ => &[FaultKind::Crash],
        }
    }

    fn inject_second(&mut self, plan: Plan, kind: FaultKind) -> Result<()> {
        for call in 0..MAX_CALLS {
            if self.run(Plan { second: Some(Fault { kind, call }), ..plan })?.faults < 2 {
                return Ok(());
            }
        }
        bail!("a recovery makes more than {MAX_CALLS} calls")
    }
}
