//! The membership of the simulated cluster as a whole.

use super::{Event, Network};
use crate::node::{Evidence, Input, Mode};

impl Network {
    /// Returns the processes that run and are not leaving.
    pub(crate) fn staying(&self) -> Vec<usize> {
        let mut members = self.alive();
        members.retain(|at| self.runs(*at) && !self.processes[*at].node.is_leaving);
        members
    }

    /// Returns whether nobody else may have the book of a process: it decides, or it leaves and nobody decides.
    pub(crate) fn is_needed(&self, process: usize) -> bool {
        let decides = |process: usize| self.runs(process) && self.processes[process].node.mode == Mode::Leading;
        decides(process) || (self.processes[process].node.is_leaving && !self.alive().into_iter().any(decides))
    }

    /// Counts the groups of processes that reach each other.
    pub(crate) fn count_splits(&mut self) {
        let running: Vec<_> = self.alive().into_iter().filter(|&process| self.runs(process)).collect();
        let is_first =
            |(at, &process): (usize, &usize)| !running[..at].iter().any(|&other| self.reaches(process, other));
        let groups = running.iter().enumerate().filter(|&each| is_first(each)).count().max(1);
        let groups = u32::try_from(groups).unwrap();
        self.partitions += groups.saturating_sub(self.groups);
        self.groups = groups;
    }

    /// Starts a process to which a neighbour advertises its connection with `other`, even if that has just exited.
    pub(crate) fn start_knowing(&mut self, other: usize) {
        let (new, id) = (self.processes.len(), self.processes[other].node.id);
        self.start();
        self.input(new, Input::Up(id));
        self.processes[new].node.note(id, Evidence::Address);
        if !self.processes[other].is_alive {
            self.schedule(15, Event::Down(new, other));
        }
    }

    /// Runs until all running processes have joined one leader, which has all their books.
    pub(crate) fn settle(&mut self) {
        for _ in 0..200 {
            // Each wait draws a number, so that the seeds in regression tests keep their meaning.
            self.random.next();
            self.run_until(self.now_ms + 70);
            let running = self.processes.iter().filter(|process| process.is_alive && !process.is_paused);
            let nodes: Vec<_> = running.map(|process| &process.node).collect();
            let Some(leader) = nodes.iter().find(|node| node.decides_at_once()) else { continue };
            if nodes.iter().all(|node| {
                let has_joined = node.id == leader.id || leader.peers.session_of(node.id) == Some(node.session);
                has_joined && node.leader() == Some(leader.id) && !node.is_leaving && node.handover.is_none()
            }) {
                return;
            }
        }
        panic!("the cluster does not settle");
    }

    /// Lets the ports on the other side of a partition refuse connections, as a firewall can.
    pub(crate) fn reject_connections(&mut self) {
        for (a, b) in self.cut.clone() {
            self.input(a, Input::Ended(self.processes[b].node.id));
            self.input(b, Input::Ended(self.processes[a].node.id));
        }
    }

    /// Tells everyone which processes have exited, as their closed ports do after a partition.
    pub(crate) fn report_exits(&mut self) {
        let exited: Vec<_> = self.processes.iter().filter(|it| !it.is_alive).map(|it| it.node.id).collect();
        for process in self.alive() {
            for id in &exited {
                self.input(process, Input::EndedLocally(*id));
            }
        }
    }
}
