//! Which stripe a key belongs to.

/// Distributes keys over stripes, so that some get twice as many as others.
///
/// A hash table doubles when it is full. Equal stripes would all double at about the same time, and a limiter that has
/// just passed that point would need twice the memory a key. Here the sizes go smoothly from 3/4 to 3/2 of the average,
/// so the stripes double one after the other.
pub(super) struct StripeIndex {
    shift: u32,
}

impl StripeIndex {
    /// Creates an index of at most `max_stripes` stripes: 1, 3, 6, 12 and so on.
    pub(super) fn new(max_stripes: u64) -> StripeIndex {
        StripeIndex { shift: (max_stripes / 3).checked_ilog2().map_or(52, |doublings| 50 - doublings) }
    }

    /// Returns how many stripes there are.
    pub(super) fn stripes(&self) -> u64 {
        ((3 << 50) >> self.shift).max(1)
    }

    /// Returns the stripe of a hash. It uses other bits than the stripe's table, which takes the top seven and the
    /// lowest.
    ///
    /// A fraction x of all hashes belongs to a stripe below x(4-x)/3 of all. The slope falls from 4/3 to 2/3. The
    /// number of stripes is three times a power of two, so x(4-x) and a shift are enough.
    #[inline(always)]
    pub(super) fn pick(&self, hash: u64) -> usize {
        let x = (hash >> 32) & ((1 << 25) - 1);
        usize::try_from((x * ((4 << 25) - x)) >> self.shift).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::StripeIndex;
    use alloc::vec;

    #[test]
    fn stripes_get_from_three_quarters_to_three_halves_of_the_average() {
        for (most, stripes) in [(1, 1), (2, 1), (3, 3), (5, 3), (6, 6), (64, 48), (96, 96)] {
            let index = StripeIndex::new(most);
            assert_eq!(index.stripes(), stripes, "of at most {most}");
            let mut counts = vec![0_u64; usize::try_from(stripes).expect("few")];
            let parts = stripes << 12;
            for part in 0..parts {
                counts[index.pick((part * (1 << 25) / parts) << 32)] += 1;
            }
            assert!(counts.is_sorted());
            assert!(
                counts.first() >= Some(&((1 << 12) * 3 / 4)) && counts.last() <= Some(&((1 << 12) * 3 / 2)),
                "{counts:?}"
            );
        }
    }
}
