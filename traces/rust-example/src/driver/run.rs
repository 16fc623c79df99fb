//! Takes a replica through the steps of a case once.

use std::mem;
use std::panic::{AssertUnwindSafe, catch_unwind};

use anyhow::Result;

use super::allowances::Floor;
use super::case::{Action, Step};
use super::faults::{CaseResult, Context, Detour, Injection, Plan};
use super::{Failure, Fault, FaultKind, Feature, Op, Partition, Reply, View};

pub const SUBJECT: usize = 0;
pub const PEER: usize = 1;

/// Why a run ends before its last step.
pub enum Stop {
    Violated,
    Unreached,
    CannotCreate(anyhow::Error),
}

pub type Flow<T = ()> = Result<T, Stop>;

pub struct Ending {
    /// The number of faults that the run has reached.
    pub faults: usize,
    /// The other ways to go on after its fault.
    pub detours: Vec<Detour>,
    /// The view after each recovery.
    pub recoveries: Vec<View>,
    /// The step in which a violation has ended the run.
    pub failed: Option<usize>,
}

impl Ending {
    pub fn failed_by(&self, step: usize) -> bool {
        self.failed.is_some_and(|failed| failed <= step)
    }
}

/// The reply to a request that may have had a fault.
pub enum Answer<T> {
    /// The fault has stopped the replica.
    Down,
    /// The fault has made the request fail, and the replica lives on.
    Failed(Failure),
    Replied(Reply<T>),
}

pub struct Run<'a, P> {
    pub context: &'a Context<'a, P>,
    pub result: &'a mut CaseResult,
    pub plan: Plan,
    pub step: usize,
    pub replicas: Vec<P>,
    /// The committed ops as the driver numbers them, and those that the replica and its peer lack.
    pub journal: Vec<Op>,
    pub pending: Vec<Op>,
    pub peer_pending: Vec<Op>,
    /// The replica has recovered, and finds its pending ops in the journal.
    pub replays: bool,
    /// The replica is catching up through states that the case does not list, so a checkpoint follows.
    pub off_table: bool,
    /// A removal that has failed, and the ops that the replica has refused since.
    owed: Vec<Op>,
    /// The number of the last op that a checkpoint or an install has made durable.
    pub checkpointed: usize,
    /// The latest view that was checked, and the messages of a failed append that the replica serves.
    pub shown: View,
    pub unacknowledged: Option<View>,
    pub floor: Floor,
    pub recoveries: Vec<View>,
    /// The names of the calls at which faults were reached.
    pub calls: Vec<String>,
    pub detours: Vec<Detour>,
}

impl<'a, P: Partition> Run<'a, P> {
    pub fn new(context: &'a Context<'a, P>, result: &'a mut CaseResult, plan: Plan) -> Self {
        Self {
            context,
            result,
            plan,
            step: 0,
            replicas: Vec::new(),
            journal: Vec::new(),
            pending: Vec::new(),
            peer_pending: Vec::new(),
            replays: false,
            off_table: false,
            owed: Vec::new(),
            checkpointed: 0,
            shown: View::default(),
            unacknowledged: None,
            floor: Floor::default(),
            recoveries: Vec::new(),
            calls: Vec::new(),
            detours: Vec::new(),
        }
    }

    pub fn follow(mut self) -> Result<Ending> {
        let flow = self.context.case.steps.iter().enumerate().try_for_each(|(index, step)| {
            self.step = index;
            self.take(step)
        });
        let failed = match flow {
            Err(Stop::CannotCreate(error)) => return Err(error),
            Err(Stop::Violated) => Some(self.step),
            _ => None,
        };
        Ok(Ending { faults: self.calls.len(), detours: self.detours, recoveries: self.recoveries, failed })
    }

    fn take(&mut self, step: &Step) -> Flow {
        let after = &self.context.after[self.step];
        match step.action {
            Action::Init => self.create()?,
            Action::Crash => {
                let ops = self.commit(step.ops());
                self.pending.extend(ops);
                return if self.skips() { Ok(()) } else { self.crash(SUBJECT, self.loses_power()) };
            }
            Action::Recover | Action::Send if self.skips() => return Ok(()),
            Action::Recover if self.loses_journal() => return self.recover_without_journal(),
            Action::Recover => return self.recover(after, self.fault()),
            Action::Replay => self.catch_up()?,
            Action::Apply => self.apply(step)?,
            Action::Checkpoint => self.checkpoint(self.fault())?,
            Action::Install => self.install(step)?,
            Action::Send => self.send()?,
        }
        let next_is_write = self.next().is_some_and(|next| next.action == Action::Apply && !next.ops()[0].removes());
        if !self.owed.is_empty() && !next_is_write {
            self.retry()?;
        }
        // The same run without the fault has checked the early steps.
        let early = self.plan.call.is_some() && self.step + 1 < self.plan.step;
        if self.owed.is_empty() && self.pending.is_empty() && !self.replays && !early {
            self.check(SUBJECT, after)?;
            if step.action == Action::Install {
                self.floor = Floor { acknowledged: self.shown.start, checkpointed: self.shown.start };
            }
        }
        Ok(())
    }

    pub fn has(&self, feature: Feature) -> bool {
        self.context.options.has(feature)
    }

    fn next(&self) -> Option<&'a Step> {
        self.context.case.steps.get(self.step + 1)
    }

    /// Returns whether the plan replaces the crash or the snapshot of the current step.
    pub fn skips(&self) -> bool {
        self.plan.direct && self.step < self.plan.step && !self.precedes_fault()
    }

    /// Returns whether the current step is the crash before the recovery that has the fault.
    fn precedes_fault(&self) -> bool {
        self.step + 1 == self.plan.step && self.context.case.steps[self.step].action == Action::Crash
    }

    fn loses_power(&self) -> bool {
        let later = self.step > self.plan.step && self.plan.injection != Injection::Crash;
        self.has(Feature::PowerLoss) && (later || self.precedes_fault() && self.plan.injection.loses_power())
    }

    pub fn fault(&self) -> Option<Fault> {
        let call = self.plan.call.filter(|_| self.step == self.plan.step)?;
        Some(Fault { kind: self.plan.injection.at_call()?, call })
    }

    pub fn loses_journal(&self) -> bool {
        self.plan.call.is_some() && self.step == self.plan.step && self.plan.injection == Injection::JournalLoss
    }

    /// Numbers the ops that the partition supports, and adds them to the journal.
    pub fn commit(&mut self, ops: &[Op]) -> Vec<Op> {
        let first = self.journal.len();
        for op in ops {
            if self.has(Feature::Bookmarks) || !op.kind.ends_with("Bookmark") {
                self.journal.push(Op { number: self.journal.len() + 1, ..op.clone() });
            }
            if op.kind == "recreate" {
                self.floor = Floor::default();
            }
        }
        self.peer_pending.extend_from_slice(&self.journal[first..]);
        self.journal[first..].to_vec()
    }

    fn apply(&mut self, step: &Step) -> Flow {
        let Some(op) = self.commit(step.ops()).pop() else { return Ok(()) };
        if !self.owed.is_empty() {
            let accepted = self.owed.len() == 1 && self.ask(SUBJECT, |p| p.apply(&op))?.is_ok();
            if self.plan.detour == Some(Detour::SkipRetry) {
                return self.restart_without_retry(&op, accepted);
            }
            if !accepted {
                self.owed.push(op);
            }
            return Ok(());
        }
        match self.ask_with(self.fault(), |p| p.apply(&op))? {
            Answer::Failed(Failure::Error(_)) if op.removes() => {
                self.detours.push(Detour::RestartAtOnce);
                let appends = |next: &Step| next.action == Action::Apply && next.ops()[0].kind == "append";
                if self.next().is_some_and(|next| appends(next) && !next.interrupted.is_empty()) {
                    self.detours.push(Detour::SkipRetry);
                }
                self.owed.push(Op { number: op.number, ..step.resend[step.retry[0]].clone() });
                Ok(())
            }
            Answer::Down | Answer::Failed(Failure::Error(_)) => {
                self.restart()?;
                if self.next().is_some_and(|next| next.action == Action::Install) {
                    return Ok(()); // a snapshot replaces whatever the crash has left
                }
                if !self.replays && op.kind.ends_with("Bookmark") {
                    // The view may show the bookmark, but the replica has not acknowledged it.
                    let again = self.commit(step.ops());
                    self.pending.extend(again);
                } else if !self.replays {
                    self.note_unacknowledged(&op);
                }
                self.catch_up()
            }
            Answer::Failed(failure) => self.check_reply(&op, &step.reply, Err(failure)),
            Answer::Replied(reply) => self.check_reply(&op, &step.reply, reply),
        }
    }

    /// Crashes the replica after the append that follows a failed removal.
    fn restart_without_retry(&mut self, op: &Op, accepted: bool) -> Flow {
        let Context { after, interrupted, .. } = self.context;
        let end = after[self.plan.step - 1].outcomes[0].end;
        let durable = op.messages.last().filter(|_| accepted && self.has(Feature::DurableAppends));
        let table = interrupted[self.step].after_failed_removal(&interrupted[self.plan.step], end, durable);
        self.owed.clear();
        self.crash(SUBJECT, false)?;
        self.recover(&table, None)?;
        self.off_table = true; // later outcomes assume that the removal had completed before the append
        self.catch_up()
    }

    /// Sends the failed removal again, and then the ops that were refused.
    fn retry(&mut self) -> Flow {
        let owed = mem::take(&mut self.owed);
        let reply = self.ask(SUBJECT, |p| p.apply(&owed[0]))?;
        self.check_reply(&owed[0], &self.context.case.steps[self.plan.step].reply, reply)?;
        self.apply_all(SUBJECT, &owed[1..])
    }

    pub fn apply_all(&mut self, replica: usize, ops: &[Op]) -> Flow {
        for op in ops {
            match self.ask(replica, |p| p.apply(op))? {
                Ok(Some(watermark)) if replica == SUBJECT && op.kind == "deleteRecords" => self.raise_floor(watermark),
                Ok(_) | Err(Failure::Invalid { .. }) => {}
                Err(failure) => return self.failed(failure),
            }
        }
        Ok(())
    }

    pub fn checkpoint(&mut self, fault: Option<Fault>) -> Flow {
        match self.ask_with(fault, P::checkpoint)? {
            Answer::Down => {
                self.restart()?;
                self.catch_up()?;
                self.checkpoint(None)
            }
            Answer::Failed(_) => self.checkpoint(None),
            Answer::Replied(Err(failure)) => self.failed(failure),
            Answer::Replied(Ok(())) => {
                (self.checkpointed, self.floor.checkpointed) = (self.journal.len(), self.floor.acknowledged);
                Ok(())
            }
        }
    }

    pub fn create(&mut self) -> Flow {
        self.replicas.push((self.context.create)().map_err(Stop::CannotCreate)?);
        Ok(())
    }

    /// Sends a request that has to succeed.
    pub fn must<T>(&mut self, replica: usize, request: impl FnOnce(&mut P) -> Reply<T>) -> Flow<T> {
        self.ask(replica, request)?.or_else(|failure| self.failed(failure))
    }

    pub fn ask<T>(&mut self, replica: usize, request: impl FnOnce(&mut P) -> Reply<T>) -> Flow<Reply<T>> {
        catch_unwind(AssertUnwindSafe(|| request(&mut self.replicas[replica])))
            .or_else(|_| self.stop("opens", || "the partition panicked".into()))
    }

    /// Sends a request to the replica under test. It ends the run unless the request reaches its fault.
    pub fn ask_with<T>(&mut self, fault: Option<Fault>, request: impl FnOnce(&mut P) -> Reply<T>) -> Flow<Answer<T>> {
        let Some(fault) = fault else { return self.ask(SUBJECT, request).map(Answer::Replied) };
        self.replicas[SUBJECT].arm(fault);
        let reply = self.ask(SUBJECT, request);
        // The same request has succeeded without its fault, so a partition that panics has reached the fault.
        let call = if reply.is_ok() { self.replicas[SUBJECT].disarm() } else { Some(format!("call {}", fault.call)) };
        let reached = call.is_some();
        self.calls.extend(call);
        Ok(match reply? {
            refusal @ Err(Failure::Refused) if !reached => Answer::Replied(refusal),
            _ if !reached => return Err(Stop::Unreached),
            Err(Failure::Stopped(_)) => Answer::Down,
            _ if fault.kind == FaultKind::Crash || self.plan.detour == Some(Detour::RestartAtOnce) => Answer::Down,
            Err(failure) => Answer::Failed(failure),
            reply => Answer::Replied(reply),
        })
    }
}
