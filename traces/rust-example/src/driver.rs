//! Runs the test vectors on any implementation of [`Partition`].

use std::panic::{AssertUnwindSafe, catch_unwind};

use anyhow::{Context, Result, bail, ensure};

use crate::case::{Case, Op, View};

/// One replica of one partition, together with its disk.
pub trait Partition {
    type Snapshot;

    /// Applies the next op. An op that is refused has no effect, and is no error.
    fn apply(&mut self, op: &Op) -> Result<()>;
    /// Makes every applied op durable, and runs any pending cleanup.
    fn checkpoint(&mut self) -> Result<()>;
    /// Returns what a peer needs to reach the last applied op.
    fn snapshot(&mut self) -> Result<Self::Snapshot>;
    /// Durably replaces the replica's state.
    fn install(&mut self, snapshot: Self::Snapshot) -> Result<()>;
    /// Makes the next `apply` or `install` stop at this crash point, counted from 0, if it has one.
    fn arm(&mut self, point: usize);
    /// Drops everything in memory and disarms. Returns whether an armed point was reached.
    fn crash(&mut self) -> Result<bool>;
    /// Starts from the disk. It may replay ops from `journal`, which holds all committed ops.
    fn recover(&mut self, journal: &[Op]) -> Result<()>;
    /// Returns the last applied op, and what clients see.
    fn view(&mut self) -> Result<View>;
    /// Returns all messages from an offset on, or none if it refuses the offset.
    fn read(&mut self, from: u64) -> Result<Vec<String>>;
}

/// Runs the cases until one fails. `create` returns a running replica on a new, empty disk.
pub fn run<P: Partition>(cases: &[Case], mut create: impl FnMut() -> Result<P>) -> Result<()> {
    for case in cases {
        // A case repeats with the next crash point until none of its steps reaches that point.
        for point in 0.. {
            let mut run = Run { replicas: [create()?, create()?], journal: Vec::new(), point, interrupted: false };
            run.follow(case)?;
            if !run.interrupted {
                break;
            }
        }
    }
    Ok(())
}

struct Run<P> {
    /// Both take every step, so that a snapshot comes from a replica with a history.
    replicas: [P; 2],
    journal: Vec<Op>,
    point: usize,
    interrupted: bool,
}

impl<P: Partition> Run<P> {
    fn follow(&mut self, case: &Case) -> Result<()> {
        for (i, state) in case.steps.iter().enumerate() {
            let step = &state.value;
            self.journal.extend(step.picks.ops.iter().flatten().cloned());
            catch_unwind(AssertUnwindSafe(|| {
                self.take(&step.action)?;
                self.replicas.iter_mut().try_for_each(|replica| check(replica, &step.allowed))
            }))
            .unwrap_or_else(|_| bail!("the partition panicked"))
            .with_context(|| {
                let situation = state.meta.other.get("situation").map_or("", String::as_str);
                let mut place = format!("{}, step {i} ({}: {situation})", case.name, step.action);
                if self.interrupted {
                    place += &format!(", crash point {}", self.point);
                }
                place
            })?;
        }
        Ok(())
    }

    fn take(&mut self, action: &str) -> Result<()> {
        let (journal, point) = (&self.journal, self.point);
        if action == "install" || action == "crashDuringInstall" {
            self.replicas.swap(0, 1); // the last receiver is the next sender
            let [receiver, sender] = &mut self.replicas;
            catch_up(sender, journal)?;
            let snapshot = sender.snapshot()?;
            sender.checkpoint()?; // later steps expect these ops to be durable on both
            if action == "install" {
                return receiver.install(snapshot);
            }
            self.interrupted |= crash_during(receiver, point, |r| r.install(snapshot))?;
            return sender.crash().map(drop);
        }
        for replica in &mut self.replicas {
            match action {
                "init" => {}
                "apply" | "replay" => catch_up(replica, journal)?,
                "checkpoint" => replica.checkpoint()?,
                "crash" => _ = replica.crash()?,
                "crashDuringApply" => {
                    let op = journal.last().context("no op to apply")?;
                    self.interrupted |= crash_during(replica, point, |r| r.apply(op))?;
                }
                "recover" => replica.recover(journal)?,
                _ => bail!("unknown action"),
            }
        }
        Ok(())
    }
}

fn catch_up(replica: &mut impl Partition, journal: &[Op]) -> Result<()> {
    let applied = replica.view()?.applied;
    journal[applied..].iter().try_for_each(|op| replica.apply(op))
}

/// Returns whether the crash interrupted the work. Only then may the work fail.
fn crash_during<P: Partition>(replica: &mut P, point: usize, work: impl FnOnce(&mut P) -> Result<()>) -> Result<bool> {
    replica.arm(point);
    let result = work(replica);
    Ok(replica.crash()? || result.map(|()| false)?)
}

fn check(replica: &mut impl Partition, allowed: &[View]) -> Result<()> {
    let Some(oldest) = allowed.first() else {
        return Ok(()); // the replica is down
    };
    let found = replica.view()?;
    let expected = allowed.iter().find(|view| view.applied == found.applied).unwrap_or(oldest);
    ensure!(found == *expected, "expected {expected:?}\n   found {found:?}");
    for from in 0..=expected.end {
        let found = replica.read(from)?;
        let refused = from < expected.start && found.is_empty();
        let expected = &expected.messages[from.saturating_sub(expected.start) as usize..];
        ensure!(refused || found == expected, "read from offset {from}: expected {expected:?}, found {found:?}");
    }
    Ok(())
}
