//! Concurrency limits. JavaScript opens the wide limiter like any other, and chooses the IDs of limits and leases.
//!
//! In WebAssembly this is a file of its own. All operations share one hot call, and [`State`] has their types erased,
//! because every export and every destructor would add to the file that all workers load.

use crate::calls::{Work, write_reply, write_step};
use crate::engine::{Engine, State};
use crate::failure::{Failure, Result};
use crate::number::{index, saturated, time, timeout};
use crate::pack::unpack;
use crate::slots::{
    ACQUIRE, ACQUIRE_FOR_REQUEST, CLEAR, CLOSE, COST, COUNTED, FREE, IN_FLIGHT, LEASE, LIMITER, NOW, OPERATION, PLACES,
    RELEASE, RELEASE_RESERVATION, RENEW, RENEW_ALONE, RESERVE, Slots, TIMEOUT,
};
use crate::{clock, decision, hot, policy};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::task::Waker;
#[cfg(not(target_os = "unknown"))]
use napi_derive::napi;
use ratelimit_any::{CallError, Handle, OpenError};
use ratelimit_core::KeyRef;
use ratelimit_core::concurrency::{
    Acquired, DEFAULT_LEASE_MS, LEASE_MS, LIMIT, Lease, Places, Range, UNSUPPORTED_STORE, lease_ms_of, wide_policy,
};
use ratelimit_core::driver::{Call, Reply, Step};
#[cfg(target_os = "unknown")]
use wasm_bindgen::prelude::wasm_bindgen;

#[derive(Default)]
struct Objects {
    /// The views of each limit. They share one renewal call.
    limits: RefCell<BTreeMap<u64, Vec<Arc<Places>>>>,
    leases: RefCell<BTreeMap<u64, Box<Lease>>>,
}

#[cfg_attr(target_os = "unknown", wasm_bindgen)]
#[cfg_attr(not(target_os = "unknown"), napi)]
impl Engine {
    /// Validates a limit as it was written, and returns its wide policy. An empty `lease_ms` is the default.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn wide_policy(&self, limit: String, lease_ms: String, is_in_counter: bool) -> Result<Vec<f64>> {
        let read = |range: Range, field, text: &str| {
            let value = text.parse().map_err(|_| range.message(text)).and_then(|value| range.validate(value));
            value.map(u64::from).map_err(|message| Failure::new("malformed", field, &message))
        };
        read(LIMIT, "limit", &limit)?;
        let lease_ms = if lease_ms.is_empty() { DEFAULT_LEASE_MS } else { read(LEASE_MS, "leaseMs", &lease_ms)? };
        if is_in_counter {
            return Err(Failure::new("unsupported", "store", UNSUPPORTED_STORE));
        }
        Ok(policy::numbers(&[wide_policy(lease_ms).map_err(OpenError::Option)?]))
    }

    /// Opens the wide limiter of a limit without a store. With `has_clock`, each call supplies the time.
    #[cfg_attr(not(target_os = "unknown"), napi(catch_unwind))]
    pub fn in_process(&self, policies: &[f64], options: &[u8], has_clock: bool) -> Result<u32> {
        let options = self.options(options)?;
        let options = if has_clock { options.clock(clock::given()) } else { options };
        Ok(self.add(options.open_concurrency(0, lease_ms_of(&policy::read(policies)?))?.handle().clone()))
    }
}

/// Starts the operation in the `OPERATION` slot. The `COST` slot has the number of places.
pub fn concurrency(state: &mut State, bytes: &[u8], slots: &mut Slots) -> Result<f64> {
    let erased = Rc::clone(state.concurrency.get_or_insert_with(|| Rc::new(Objects::default())));
    let (objects, at_ms) = (erased.downcast::<Objects>().map_err(|_| Failure::disposed())?, time(slots[NOW])?);
    let (key, id) = split_key_and_id(bytes, slots)?;
    hot::with_key(key, slots, &mut |key, slots| clock::at(at_ms, || start(state, &objects, key, id, slots)))
}

/// For a reservation, the bytes are a packed list of its key and its ID. Other operations have only a key.
fn split_key_and_id<'a>(bytes: &'a [u8], slots: &Slots) -> Result<(&'a [u8], &'a [u8])> {
    if !matches!(index(slots[OPERATION]), RESERVE | RELEASE_RESERVATION) {
        return Ok((bytes, &[]));
    }
    match unpack(bytes)?[..] {
        [key, id] => Ok((key, id)),
        _ => Err(Failure::bug("a reservation has no ID")),
    }
}

fn start(state: &mut State, objects: &Rc<Objects>, key: KeyRef<'_>, id: &[u8], slots: &mut Slots) -> Result<f64> {
    let places = || objects.places(state.limiters.get(index(slots[LIMITER]))?, slots);
    let (leases, lease) = (&objects.leases, saturated(slots[LEASE]));
    let call = match index(slots[OPERATION]) {
        operation @ (ACQUIRE | ACQUIRE_FOR_REQUEST) => {
            let call = match operation {
                ACQUIRE => places()?.acquire(key, timeout(slots[TIMEOUT])),
                _ => places()?.acquire_for_request(key),
            };
            let objects = Rc::clone(objects);
            return drive(state, call, slots, move |acquired, slots| objects.keep(lease, acquired, slots));
        }
        RESERVE => Some(places()?.reserve(key, id).map(|decision| decision.map(Reply::Decision))),
        RELEASE_RESERVATION => {
            let call = places()?.release_reservation(key, id);
            Some(call.map(|result| result.map(|is_confirmed| Reply::Count(is_confirmed.into()))))
        }
        IN_FLIGHT => Some(places()?.in_flight(key).map(|count| Ok(Reply::Count(count.into())))),
        CLEAR => Some(places()?.clear()),
        CLOSE => places().map(|places| places.close()).map(|()| None)?,
        FREE => objects.limits.borrow_mut().remove(&saturated(slots[PLACES])).and(None),
        RENEW => leases.borrow().get(&lease).and_then(|lease| lease.renew()).map(as_reply),
        RENEW_ALONE => leases.borrow().get(&lease).and_then(|lease| lease.renew_alone()).map(as_reply),
        RELEASE => leases.borrow_mut().remove(&lease).map(|mut lease| as_reply(lease.release())),
        _ => return Err(Failure::bug("an operation is unknown")),
    };
    call.map_or(Ok(COUNTED), |call| drive(state, call, slots, write_reply))
}

type FallibleCall<T> = Call<core::result::Result<T, CallError>>;

fn as_reply(call: Call<()>) -> FallibleCall<Reply> {
    call.map(|()| Ok(Reply::Done))
}

/// Writes the result of a call, or registers it if it is pending.
fn drive<T: 'static>(
    state: &mut State,
    mut call: FallibleCall<T>,
    slots: &mut Slots,
    write: impl Fn(T, &mut Slots) -> f64 + 'static,
) -> Result<f64> {
    if let Step::Done(result) = call.poll(Waker::noop()) {
        return Ok(write(result?, slots));
    }
    let work = Work::Erased(Box::new(move |waker, slots| write_step(call.poll(waker), slots, &write)));
    state.run(work, time(slots[NOW])?, slots)
}

impl Objects {
    fn places(&self, wide: &Handle, slots: &Slots) -> Result<Arc<Places>> {
        let (id, limit, mut limits) = (saturated(slots[PLACES]), index(slots[COST]), self.limits.borrow_mut());
        let views = if id == 0 { &mut Vec::new() } else { limits.entry(id).or_default() };
        let at = views.partition_point(|view| view.limit() < limit);
        if views.get(at).is_none_or(|view| view.limit() != limit) {
            let view = views.first().map_or_else(|| wide.places(limit.into()), |other| other.with_limit(limit.into()));
            views.insert(at, view.map_err(OpenError::Option)?);
        }
        Ok(Arc::clone(&views[at]))
    }

    fn keep(&self, id: u64, acquired: Acquired, slots: &mut Slots) -> f64 {
        let outcome = decision::write(acquired.as_ref().map_or_else(|denial| denial, Lease::decision), 0, slots);
        if let Ok(lease) = acquired {
            self.leases.borrow_mut().insert(id, Box::new(lease));
        }
        outcome
    }
}
