//! Runs purgelab's test vectors on a small log. `docs/vectors.md` is the manual.
//!
//! Copy the directory of [`driver`], and implement [`driver::Partition`] for your own partition. [`log`] is an
//! example of such an implementation. [`serve`] turns any partition into an adapter for `purgelab vectors run`.

pub mod driver;
pub mod log;
pub mod serve;
