//! Crashes a replica, and brings it up to date again.

use std::mem;

use super::allowances::EXACT_DELETION;
use super::run::{Answer, Flow, PEER, Run, SUBJECT};
use super::table::Table;
use super::{Fault, Feature, Op, Partition};

pub fn noop(number: usize, incarnation: u64) -> Op {
    Op { number, kind: "noop".into(), messages: Vec::new(), incarnation, generation: 0, offset: 0 }
}

impl<P: Partition> Run<'_, P> {
    pub fn crash(&mut self, replica: usize, power: bool) -> Flow {
        self.must(replica, |p| p.crash(power))
    }

    /// Crashes and recovers the replica after a fault within the current step.
    pub fn restart(&mut self) -> Flow {
        self.crash(SUBJECT, self.plan.injection.loses_power())?;
        self.recover(&self.context.interrupted[self.step], self.plan.second)
    }

    pub fn recover(&mut self, table: &Table, fault: Option<Fault>) -> Flow {
        let mut journal = self.journal.clone();
        for op in journal[..self.checkpointed].iter_mut().filter(|op| self.plan.withholds && op.kind == "append") {
            *op = noop(op.number, op.incarnation);
        }
        match self.ask_with(fault, |p| p.recover(&journal, false))? {
            Answer::Down | Answer::Failed(_) => {
                self.crash(SUBJECT, self.plan.injection.loses_power())?;
                self.recover(table, None)
            }
            Answer::Replied(Err(failure)) => self.failed(failure),
            Answer::Replied(Ok(())) => {
                let flow = self.resume(table, self.has(Feature::Replay));
                self.recoveries.push(self.shown.clone());
                flow
            }
        }
    }

    /// Checks the view after a recovery. Unless the replica replays the journal, the ops that the view lacks are
    /// committed again.
    fn resume(&mut self, table: &Table, replays: bool) -> Flow {
        let outcome = self.check(SUBJECT, table)?;
        // An inexact deletion is no reason for a checkpoint, which would hide what later crashes lose.
        (self.replays, self.off_table) = (replays, outcome.needs.iter().any(|need| need != EXACT_DELETION));
        self.floor.acknowledged = self.floor.acknowledged.min(self.shown.start);
        self.pending.clear();
        if !replays {
            let resend = &self.context.case.steps[self.step].resend;
            let redo: Vec<Op> = outcome.redo.iter().map(|&index| resend[index].clone()).collect();
            let known = self.peer_pending.len();
            self.pending = self.commit(&redo);
            // The peer has the originals of these ops.
            for op in &mut self.peer_pending[known..] {
                *op = noop(op.number, op.incarnation);
            }
        }
        Ok(())
    }

    /// Gives the replica every committed op that it lacks.
    pub fn catch_up(&mut self) -> Flow {
        let pending = mem::take(&mut self.pending);
        if mem::take(&mut self.replays) {
            let journal = self.journal.clone();
            self.must(SUBJECT, |p| p.replay(&journal))?;
        } else {
            self.apply_all(SUBJECT, &pending)?;
        }
        if mem::take(&mut self.off_table) { self.checkpoint(None) } else { Ok(()) }
    }

    pub fn recover_without_journal(&mut self) -> Flow {
        self.restart_numbers()?;
        self.must(SUBJECT, |p| p.recover(&[], true))?;
        self.resume(&self.context.after[self.step], false)
    }

    /// Empties the journal. The peer keeps the effects of all its ops.
    pub fn restart_numbers(&mut self) -> Flow {
        self.calls.push("the loss of every journal".into());
        if self.has(Feature::Snapshots) {
            self.catch_up_peer()?;
            self.drop_journal(PEER)?;
        }
        self.journal.clear();
        self.checkpointed = 0;
        self.peer_pending.clear();
        Ok(())
    }

    /// Makes a running replica lose its journal, and nothing else.
    pub fn drop_journal(&mut self, replica: usize) -> Flow {
        self.must(replica, P::checkpoint)?;
        let before = self.must(replica, P::view)?;
        self.crash(replica, false)?;
        self.must(replica, |p| p.recover(&[], true))?;
        self.check_unchanged(replica, &before)
    }
}
