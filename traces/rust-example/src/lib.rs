//! Runs purgelab's test vectors on a small log. `docs/vectors.md` is the manual.
//!
//! Copy [`case`] and [`driver`], and implement [`driver::Partition`] for your own partition.
//! [`log`] and [`disk`] are an example of such an implementation.

pub mod case;
pub mod disk;
pub mod driver;
pub mod log;
