//! The log of a single simulation.

use super::Network;
use std::fmt::Arguments;

impl Network {
    pub(crate) fn trace(&self, event: Arguments<'_>) {
        if self.is_traced {
            println!("{} {event}", self.now_ms);
        }
    }

    pub(crate) fn summary(&self) -> String {
        let (paused, running): (Vec<_>, Vec<_>) = self.alive().into_iter().partition(|at| !self.runs(*at));
        format!("running {running:?}, paused {paused:?}, cut {:?}, {} partitions", self.cut, self.partitions)
    }
}
