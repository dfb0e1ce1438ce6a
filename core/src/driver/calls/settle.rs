//! `settle`, which gives a job its true cost in the store, whoever has granted its estimate.
//!
//! | the estimate was granted by | the store gets | the local fallback gets |
//! |---|---|---|
//! | the store | the difference | a higher cost's excess, if that misses the store |
//! | the fallback | the true cost | a lower cost's release. The excess, if the charge misses the store |
//! | nobody | the true cost | the true cost, if that misses the store |
//!
//! In the last two cases the store may have granted the estimate late. That grant is returned.

use crate::decision::{DecidedBy, Decision};
use crate::driver::call::{Call, Sleep, Work};
use crate::driver::error::CallError;
use crate::driver::query::Query;
use crate::driver::request::mode::Mode;
use crate::driver::supervisor::Supervisor;
use crate::key::KeyRef;
use crate::operation::{Operation, Reply};
use alloc::sync::Arc;
use core::task::Waker;

/// The charge of a job that the fallback has granted. Its caller learns only the difference from the estimate.
struct WholeCharge {
    call: Call<Reply>,
    /// The fallback's reply to the release of a lower cost.
    released: Option<Reply>,
    excess: u32,
}

impl Supervisor {
    /// Starts correcting a decision to its true cost. [`Reply::change`] reads the reply.
    pub fn start_settle(
        self: &Arc<Self>,
        key: KeyRef<'_>,
        estimate: &Decision,
        cost: u64,
        at_ms: Option<u64>,
    ) -> Call<Result<Reply, CallError>> {
        Call::or_error(|| {
            let difference = Operation::settle(key, estimate, cost, at_ms)?;
            self.validate(&difference, at_ms)?;
            self.withdraw(key, estimate, false, at_ms);
            if estimate.decided_by != DecidedBy::Local || !estimate.is_allowed() {
                let mode = match difference {
                    Operation::Charge { cost, .. } => Mode::Settle { excess: cost },
                    _ => Mode::Immediate,
                };
                return Ok(self.call(difference, at_ms, mode, Ok));
            }
            let excess = if let Operation::Charge { cost, .. } = difference { cost } else { 0 };
            let released = if excess == 0 { self.answer_in_process(Query::Apply(difference), at_ms) } else { None };
            if let (Some(reply), 0) = (released, cost) {
                return Ok(Call::done(Ok(reply)));
            }
            let call = self.call(Operation::charge(key, cost, at_ms)?, at_ms, Mode::Settle { excess }, |reply| reply);
            Ok(Call::started(WholeCharge { call, released, excess }))
        })
    }
}

impl Work<Result<Reply, CallError>> for WholeCharge {
    fn poll(&mut self, waker: &Waker) -> Result<Result<Reply, CallError>, Sleep> {
        let charged = self.call.poll(waker).into_result()?.decision();
        Ok(Ok(self.released.unwrap_or(Reply::Decision(Decision { cost: self.excess, ..charged }))))
    }
}
