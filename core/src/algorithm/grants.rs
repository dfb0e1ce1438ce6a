//! A sliding window's log of grants: up to two inline in the row, more on the heap.

use alloc::collections::VecDeque;
use core::ops::Range;

/// The permits taken in one millisecond, packed into 12 bytes.
#[derive(Clone, Copy, Debug, Default)]
#[repr(C, packed(4))]
pub struct Grant {
    /// When they were taken.
    pub time: u64,
    /// The wrapping total of permits granted to the key before this grant.
    pub before: u32,
}

/// Storage for one sliding window's log. Implementations keep grants in insertion order, with the oldest at index 0.
pub trait GrantList: Default {
    /// Returns a grant. The oldest one has the index 0.
    fn get(&self, index: usize) -> Option<Grant>;

    /// Returns the last grant.
    fn newest(&self) -> Option<Grant>;

    /// Returns the length of the prefix for which `holds` is true. Callers guarantee that the list is partitioned by
    /// it.
    fn partition_point(&self, holds: impl Fn(&Grant) -> bool) -> usize;

    /// Removes the `count` oldest grants.
    fn remove_oldest(&mut self, count: usize);

    /// Appends a grant.
    fn push(&mut self, grant: Grant);

    /// Changes each grant that is newer than the one at `index`, oldest first.
    fn each_after(&mut self, index: usize, change: impl FnMut(&mut Grant));

    /// Removes a grant, and changes no other.
    fn remove(&mut self, index: usize);

    /// Moves the permits of the grant at `index` to the next one, which must exist, and removes it.
    fn merge_into_next(&mut self, index: usize);

    /// Returns the range of grants to serialize in the key's record. The list itself persists any earlier ones.
    fn in_record(&self) -> Range<usize> {
        0..self.partition_point(|_| true)
    }
}

#[derive(Default)]
pub(crate) enum Grants {
    #[default]
    None,
    One([Grant; 1]),
    Two([Grant; 2]),
    Many(VecDeque<Grant>),
}

/// The minimum heap capacity, so that a short log is not reallocated repeatedly.
const MIN_CAPACITY: usize = 8;

/// Grows a full log in four steps between powers of two, instead of doubling it. In a ring that is nearly full, the
/// newest grant lies next to the oldest, so a check misses the cache once rather than twice.
#[cold]
fn grow(grants: &mut VecDeque<Grant>) {
    let step = (grants.len() + 1).next_power_of_two() / 8;
    grants.reserve_exact(step.max(MIN_CAPACITY / 2));
}

/// Runs an expression on the grants, which are a slice or a deque.
macro_rules! with_grants {
    ($grants:expr, $name:ident => $run:expr) => {
        match $grants {
            Grants::None => {
                let $name: &mut [Grant; 0] = &mut [];
                $run
            }
            Grants::One($name) => $run,
            Grants::Two($name) => $run,
            Grants::Many($name) => $run,
        }
    };
}

impl Grants {
    /// Returns a bound on the heap size for this many grants. The capacity never grows to more than twice as many.
    pub(crate) fn max_heap_bytes(grants: u64) -> u64 {
        if grants <= 2 { 0 } else { (2 * grants).max(MIN_CAPACITY as u64) * size_of::<Grant>() as u64 }
    }
}

impl GrantList for Grants {
    #[cfg_attr(feature = "std", inline(always))]
    fn get(&self, index: usize) -> Option<Grant> {
        with_grants!(self, grants => grants.get(index).copied())
    }

    #[cfg_attr(feature = "std", inline(always))]
    fn newest(&self) -> Option<Grant> {
        with_grants!(self, grants => grants.get(grants.len().wrapping_sub(1)).copied())
    }

    fn partition_point(&self, holds: impl Fn(&Grant) -> bool) -> usize {
        with_grants!(self, grants => grants.partition_point(holds))
    }

    #[cfg_attr(feature = "std", inline(always))]
    fn remove_oldest(&mut self, count: usize) {
        match self {
            _ if count == 0 => (),
            Grants::Two([_, newest]) if count == 1 => *self = Grants::One([*newest]),
            Grants::Many(grants) if count < grants.len() => {
                for _ in 0..count {
                    grants.pop_front();
                }
                if grants.capacity() > MIN_CAPACITY.max(4 * grants.len()) {
                    grants.shrink_to(MIN_CAPACITY.max(2 * grants.len()));
                }
            }
            _ => *self = Grants::None,
        }
    }

    #[cfg_attr(feature = "std", inline(always))]
    fn push(&mut self, grant: Grant) {
        match self {
            Grants::None => *self = Grants::One([grant]),
            Grants::One([first]) => *self = Grants::Two([*first, grant]),
            Grants::Two([first, second]) => {
                let mut many = VecDeque::with_capacity(MIN_CAPACITY);
                many.extend([*first, *second, grant]);
                *self = Grants::Many(many);
            }
            Grants::Many(grants) => {
                if grants.len() == grants.capacity() {
                    grow(grants);
                }
                grants.push_back(grant);
            }
        }
    }

    fn each_after(&mut self, index: usize, change: impl FnMut(&mut Grant)) {
        with_grants!(self, grants => grants.iter_mut().skip(index + 1).for_each(change));
    }

    fn remove(&mut self, index: usize) {
        match self {
            Grants::Two([first, second]) => *self = Grants::One([if index == 0 { *second } else { *first }]),
            Grants::Many(grants) => drop(grants.remove(index)),
            _ => *self = Grants::None,
        }
    }

    fn merge_into_next(&mut self, index: usize) {
        let before = self.get(index).unwrap_or_default().before;
        self.remove(index);
        if let Some(next) = with_grants!(self, grants => grants.get_mut(index)) {
            next.before = before;
        }
    }
}
