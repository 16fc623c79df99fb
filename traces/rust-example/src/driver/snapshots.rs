//! Transfers snapshots between the replica and its peer.

use std::mem;

use super::allowances::Floor;
use super::case::Step;
use super::faults::Detour;
use super::recovery::noop;
use super::run::{Answer, Flow, PEER, Run, SUBJECT, Stop};
use super::{Failure, Fault, Feature, Op, Partition};

impl<P: Partition> Run<'_, P> {
    /// Brings the replica up to date with a snapshot of the peer, which has applied the step's ops.
    pub fn install(&mut self, step: &Step) -> Flow {
        let restarted = self.loses_journal();
        if restarted {
            self.restart_numbers()?;
        }
        let missed = self.commit(step.ops());
        self.pending.extend_from_slice(&missed);
        if !self.has(Feature::Snapshots) || self.skips() {
            return self.apply_instead_of_snapshot();
        }
        if missed.is_empty() {
            self.commit_noop();
        }
        self.offer_snapshot(self.fault(), restarted)
    }

    /// Offers the peer's snapshot until the replica is up to date. If `restarted` is set, the peer's op numbers have
    /// restarted, and the replica's have not.
    fn offer_snapshot(&mut self, fault: Option<Fault>, restarted: bool) -> Flow {
        self.catch_up_peer()?;
        self.floor = Floor::default(); // the peer's deletions may have stopped elsewhere
        let snapshot = self.ask(PEER, P::snapshot)?;
        match self.ask_with(fault, |p| p.install(snapshot?))? {
            Answer::Down if self.plan.detour.is_some() => {
                self.restart()?;
                return self.apply_instead_of_snapshot();
            }
            Answer::Down => self.restart()?,
            Answer::Failed(_) => {}
            Answer::Replied(Ok(())) => {
                self.result.evidence.installed += 1;
                self.pending.clear();
                (self.replays, self.off_table, self.checkpointed) = (false, false, self.journal.len());
                return Ok(());
            }
            Answer::Replied(Err(Failure::Refused)) => return self.after_refusal(fault, restarted),
            Answer::Replied(Err(failure)) => return self.failed(failure),
        }
        // A second install would repair a position that was stored too early.
        self.detours.extend(self.has(Feature::Replay).then_some(Detour::RestartAtOnce));
        self.commit_noop();
        self.offer_snapshot(None, false)
    }

    fn after_refusal(&mut self, fault: Option<Fault>, restarted: bool) -> Flow {
        self.result.evidence.refused += 1;
        match self.pending.iter().position(Op::removes) {
            _ if restarted => self.drop_journal(SUBJECT)?,
            Some(removal) if removal + 1 < self.pending.len() && !self.replays => {
                let ops: Vec<Op> = self.pending.drain(..=removal).collect();
                self.apply_all(SUBJECT, &ops)?;
            }
            _ if fault.is_some() => return Err(Stop::Unreached),
            _ => return self.apply_instead_of_snapshot(),
        }
        self.offer_snapshot(fault, false)
    }

    fn apply_instead_of_snapshot(&mut self) -> Flow {
        self.off_table = true; // which makes `catch_up` end with a checkpoint
        self.catch_up()
    }

    /// Makes the peer's next snapshot newer than the replica, however far that has got.
    fn commit_noop(&mut self) {
        let ops = self.context.case.steps[..=self.step].iter().flat_map(Step::ops);
        let committed = self.commit(&[noop(0, ops.map(|op| op.incarnation).max().unwrap_or(1))]);
        self.pending.extend(committed);
    }

    /// Makes the peer install a snapshot of the replica, and checks the peer's view.
    pub fn send(&mut self) -> Flow {
        if !self.has(Feature::Snapshots) {
            return Ok(());
        }
        self.create_peer()?;
        let snapshot = self.ask(SUBJECT, P::snapshot)?;
        match self.ask(PEER, |p| p.install(snapshot?))? {
            Ok(()) => {
                self.result.evidence.installed += 1;
                self.peer_pending.clear();
                self.check(PEER, &self.context.after[self.step])?;
            }
            Err(Failure::Refused) => self.result.evidence.refused += 1,
            Err(failure) => return self.failed(failure),
        }
        Ok(())
    }

    fn create_peer(&mut self) -> Flow {
        if self.replicas.len() > PEER { Ok(()) } else { self.create() }
    }

    pub fn catch_up_peer(&mut self) -> Flow {
        self.create_peer()?;
        let ops = mem::take(&mut self.peer_pending);
        self.apply_all(PEER, &ops)
    }
}
