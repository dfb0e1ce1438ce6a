//! Calls over a limiter in memory and one behind a network. The simulation has only one kind of store in a run.

use crate::world::{World, done, sleeps};
use ratelimit_core::driver::{All, Call, CallError, Member, OnFailure, Step};
use ratelimit_core::{AsKey, Config, Decisions, Limiter, Policy};
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

type AllCall = Call<Result<Decisions, CallError>>;

/// Returns a limiter in memory, and a call that holds its only permit until the store answers.
fn holding(world: &World) -> (Arc<Limiter>, AllCall) {
    let policies = Policy::parse_stack("sliding 1/hour").unwrap();
    let config = Config::with_clock(&*policies, world.clock.clone()).lockout_ms(60_000);
    let memory = Arc::new(Limiter::from_config(config).unwrap());
    let mut holder = check_both(&memory, world);
    assert!(matches!(holder.poll(Waker::noop()), Step::Sleep(_)));
    (memory, holder)
}

fn check_both(memory: &Arc<Limiter>, world: &World) -> AllCall {
    let members = [Member::Memory(Arc::clone(memory)), Member::Stored(Arc::clone(&world.handle))];
    All::start_check(members.into_iter().map(|member| (member, "ada".as_key(), 1)), None)
}

fn result(call: &mut AllCall) -> Decisions {
    call.poll(Waker::noop()).answer::<()>().unwrap().unwrap()
}

#[test]
fn provisional_permits_in_memory_start_no_lockout_until_they_are_kept() {
    let world = World::new("5/minute", OnFailure::Allow);
    let (memory, mut holder) = holding(&world);
    drop(check_both(&memory, &world).poll(Waker::noop()));
    world.answer(0, None);
    assert!(result(&mut holder).is_allowed());
    assert!(!memory.peek("ada").blocked);
    drop(check_both(&memory, &world).poll(Waker::noop()));
    assert!(memory.peek("ada").blocked);
}

#[test]
fn provisional_permits_in_memory_end_no_wait_until_they_are_kept() {
    for is_kept in [true, false] {
        let world = World::new("1/minute", OnFailure::Allow);
        if !is_kept {
            world.server.counts.check("ada");
        }
        let (memory, mut holder) = holding(&world);
        let mut waiter = Member::Memory(memory).wait("ada".as_key(), 1, Some(Duration::from_secs(5)));
        assert!(matches!(waiter.poll(Waker::noop()), Step::Sleep(_)));
        world.answer(0, None);
        assert_eq!(result(&mut holder).is_allowed(), is_kept);
        world.advance(50);
        assert_eq!(done(&mut waiter).timed_out, is_kept);
    }
}

#[test]
fn a_kept_grant_reaches_its_caller_when_an_older_call_moves_in_front() {
    let (first, second) =
        (World::new("sliding 9/hour", OnFailure::Allow), World::new("sliding 9/hour", OnFailure::Allow));
    let parts = [(&first, 1), (&second, 9)]
        .map(|(world, cost)| (Member::Stored(Arc::clone(&world.handle)), "ada".as_key(), cost));
    let mut older = All::start_consume(parts.into_iter(), None);
    second.server.counts.check("ada");
    drop(older.poll(Waker::noop()));
    first.answer(0, None);
    drop(older.poll(Waker::noop()));
    let mut younger = [second.wait(1, 60_000), second.wait(1, 60_000)];
    second.answer(2, None);
    sleeps(&mut younger[1]);
    second.answer(0, None);
    drop(older.poll(Waker::noop()));
    second.answer(0, None);
    assert!(younger.iter_mut().all(|call| done(call).is_allowed()));
}
