//! A hash table of keys and their records, in slots of a file.
//!
//! A process can be killed between any two writes. A change inside one slot saves the old slot first. A change of links
//! between slots sets `relinking` first. The next owner of the lock restores the slot, or relinks all slots.
//!
//! A function that returns `None` has found the file corrupt. `repair` then keeps what is intact.

mod repair;
#[cfg(test)]
pub(crate) mod tests;

use super::layout::{CONTENT, FREE, KEY, PART, Slot, State};
use super::tree::{self, Tree};
use ratelimit_shared::StoredKey;
use siphasher::sip::SipHasher24;
use smallvec::SmallVec;
use std::sync::atomic::{AtomicU32, Ordering, compiler_fence};

/// The serialized state of a key. Only one written for a version 1 file can exceed the inline capacity.
pub(crate) type Record = SmallVec<u8, 1024>;

/// Slots that stay free, because a change takes its new slots before it frees the old ones.
pub(crate) const RESERVE: u32 = 64;

pub(crate) struct Table<'a> {
    pub(crate) state: &'a mut State,
    /// Slot 0 is never used: its number stands for "none".
    pub(crate) slots: &'a mut [Slot],
    /// The format of the file.
    pub(crate) version: u32,
}

/// Writes a crash-recovery mark. The fences keep the compiler from moving other writes across it. The CPU needs no
/// fence: every write of a killed process completes before the next owner gets the lock.
fn mark(at: &AtomicU32, value: u32) {
    #[cfg(test)]
    tests::die_if_due();
    compiler_fence(Ordering::SeqCst);
    at.store(value, Ordering::Relaxed);
    compiler_fence(Ordering::SeqCst);
}

/// Bytes of a record that are in the slot of its key.
fn split(key_length: u8, record: &[u8]) -> (&[u8], &[u8]) {
    record.split_at(record.len().min(CONTENT - usize::from(key_length)))
}

/// Returns how many further slots a record of this length takes.
pub(crate) fn parts_for(key_length: u8, length: usize) -> u64 {
    (u64::from(key_length) + length as u64).saturating_sub(1) / CONTENT as u64
}

impl Slot {
    pub(crate) fn parts(&self) -> u64 {
        parts_for(self.key_length, self.length as usize)
    }

    fn key(&self) -> &[u8] {
        &self.bytes[..usize::from(self.key_length).min(StoredKey::MAX_WHOLE)]
    }

    fn is_valid_key(&self) -> bool {
        self.content == KEY && usize::from(self.key_length) <= StoredKey::MAX_WHOLE && self.key_kind <= 3
    }
}

impl Table<'_> {
    /// Returns the slot that has the first key of a chain.
    fn chain(&self, kind: u8, key: &[u8]) -> usize {
        let [first, second] = self.state.seed;
        let hash = SipHasher24::new_with_keys(first ^ u64::from(kind), second).hash(key);
        let index = if self.version == 1 {
            // A chain for each possible key. The high half of the product is the hash scaled to their number.
            ((u128::from(hash) * u128::from(self.state.max_identities)) >> 64) as u64
        } else {
            // Linear hashing: a chain that is not there yet is still a part of the one without its highest bit.
            let chains = u64::from(self.state.chains);
            let mask = chains.next_power_of_two() - 1;
            if hash & mask < chains { hash & mask } else { hash & (mask >> 1) }
        };
        usize::try_from(index + 1).unwrap_or(usize::MAX)
    }

    /// Puts a key at the front of its chain.
    fn link(&mut self, at: usize) -> Option<()> {
        let chain = self.chain(self.slots[at].key_kind, self.slots[at].key());
        self.slots[at].next = std::mem::replace(&mut self.slots.get_mut(chain)?.chain, narrow(at));
        Some(())
    }

    /// Splits one chain in two. The table grows in small steps, so no call has to rehash all keys.
    fn add_chain(&mut self) -> Option<()> {
        let new = self.state.chains;
        let old = new - (1 << new.checked_ilog2()?);
        self.slots.get_mut(new as usize + 1)?.chain = 0;
        self.state.chains += 1;
        let mut at = std::mem::take(&mut self.slots[old as usize + 1].chain) as usize;
        for _ in 0..self.slots.len() {
            if at == 0 {
                return Some(());
            }
            let next = self.slots.get(at).filter(|slot| slot.is_valid_key())?.next as usize;
            self.link(at)?;
            at = next;
        }
        None
    }

    /// Returns the slot of a key, 0 if it has none.
    pub(crate) fn find(&self, key: &StoredKey) -> Option<usize> {
        let mut at = self.slots.get(self.chain(key.kind(), key.bytes()))?.chain as usize;
        for _ in 0..self.slots.len() {
            if at == 0 {
                return Some(0);
            }
            let slot = self.slots.get(at).filter(|slot| slot.is_valid_key())?;
            if slot.key_kind == key.kind() && slot.key() == key.bytes() {
                return Some(at);
            }
            at = slot.next as usize;
        }
        None
    }

    /// Reads the record of a key.
    pub(crate) fn read(&self, at: usize, record: &mut Record) -> Option<()> {
        let slot = self.slots.get(at)?;
        let (mut more, length) = (slot.more as usize, slot.length as usize);
        record.clear();
        let content = &slot.bytes[slot.key().len()..];
        record.extend_from_slice_copy(&content[..length.min(content.len())]);
        while record.len() < length {
            let part = self.slots.get(more).filter(|part| part.content == PART && part.next as usize == at)?;
            record.extend_from_slice_copy(&part.bytes[..(length - record.len()).min(CONTENT)]);
            more = part.more as usize;
            // The parts of one record are different slots, so there are never more bytes than this.
            if record.len() > self.slots.len() * CONTENT {
                return None;
            }
        }
        Some(())
    }

    /// Checks whether the file has space for a change that adds keys, takes further slots, and then frees some.
    ///
    /// # Errors
    /// The number of slots that the file needs.
    pub(crate) fn has_room(&self, keys: u64, taken: u64, freed: u64) -> Result<(), u64> {
        let others = if self.version == 1 {
            self.state.max_identities.into()
        } else {
            u64::from(self.state.keys) + keys + if keys + taken > freed { RESERVE.into() } else { 0 }
        };
        let needed = 1 + others + u64::from(self.state.parts) + taken;
        if needed <= self.slots.len() as u64 { Ok(()) } else { Err(needed) }
    }

    /// Notes the time of a key.
    pub(crate) fn note_time(&mut self, time: u64) {
        if time > self.state.latest_ms {
            self.state.latest_ms = time;
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.state.keys >= self.state.max_identities
    }

    /// Adds a key that has no slot.
    pub(crate) fn insert(&mut self, key: &StoredKey, record: &[u8], ends_at: u64) -> Option<()> {
        let (first, rest) = split(key.length(), record);
        let at = self.take_free()?;
        let more = self.write_parts(at, rest)?;
        let slot = &mut self.slots[at];
        slot.bytes[..key.bytes().len()].copy_from_slice(key.bytes());
        slot.bytes[key.bytes().len()..][..first.len()].copy_from_slice(first);
        (slot.more, slot.length, slot.ends_at) = (more, narrow(record.len()), ends_at);
        (slot.sweep, slot.key_kind, slot.key_length) = (self.state.sweep, key.kind(), key.length());
        compiler_fence(Ordering::SeqCst);
        // If the process is killed from here on, the key stays.
        slot.content = KEY;
        compiler_fence(Ordering::SeqCst);
        self.link(at)?;
        self.state.keys += 1;
        if self.version > 1 && self.state.keys > self.state.chains {
            self.add_chain()?;
        }
        self.end_relinking();
        Some(())
    }

    /// Replaces the record of a key. The caller ends the change with `end_relinking`.
    pub(crate) fn update(&mut self, at: usize, record: &[u8], ends_at: u64) -> Option<()> {
        let slot = *self.slots.get(at)?;
        let (first, rest) = split(slot.key_length, record);
        // Once the update is committed, the old parts are orphans until they are freed.
        if slot.more != 0 {
            self.begin_relinking();
        }
        let more = self.write_parts(at, rest)?;
        self.state.saved_slot = slot;
        mark(&self.state.saved, narrow(at));
        let new = &mut self.slots[at];
        new.bytes[slot.key().len()..][..first.len()].copy_from_slice(first);
        (new.more, new.length, new.ends_at, new.sweep) = (more, narrow(record.len()), ends_at, self.state.sweep);
        mark(&self.state.saved, 0);
        self.free_parts(slot.more as usize)
    }

    /// Removes a key.
    pub(crate) fn remove(&mut self, at: usize) -> Option<()> {
        let slot = *self.slots.get(at)?;
        let chain = self.chain(slot.key_kind, slot.key());
        self.begin_relinking();
        let mut before = self.slots.get(chain)?.chain as usize;
        if before == at {
            self.slots[chain].chain = slot.next;
        } else {
            let mut steps = 0;
            while self.slots.get(before)?.next as usize != at {
                before = self.slots[before].next as usize;
                steps += 1;
                if before == 0 || steps > self.slots.len() {
                    return None;
                }
            }
            self.slots[before].next = slot.next;
        }
        self.each_node(at, Table::free_part)?;
        self.free_parts(slot.more as usize)?;
        self.free(at);
        self.state.keys = self.state.keys.checked_sub(1)?;
        self.end_relinking();
        Some(())
    }

    /// Removes all keys.
    pub(crate) fn clear(&mut self) {
        self.begin_relinking();
        for slot in self.slots.iter_mut().filter(|slot| slot.chain != 0 || slot.content != FREE) {
            (slot.chain, slot.content) = (0, FREE);
        }
        (self.state.keys, self.state.parts, self.state.free, self.state.used) = (0, 0, 0, 1);
        self.state.chains = 1;
        self.end_relinking();
    }

    /// Writes the rest of a record to free slots; returns the first of them.
    fn write_parts(&mut self, key: usize, rest: &[u8]) -> Option<u32> {
        let mut more = 0;
        for bytes in rest.chunks(CONTENT).rev() {
            let at = self.take_for(key, PART)?;
            let part = &mut self.slots[at];
            part.bytes[..bytes.len()].copy_from_slice(bytes);
            part.more = more;
            more = narrow(at);
        }
        Some(more)
    }

    fn free_parts(&mut self, mut at: usize) -> Option<()> {
        while at != 0 {
            let part = self.slots.get(at).filter(|part| part.content == PART)?;
            let more = part.more as usize;
            self.free_part(at)?;
            at = more;
        }
        Some(())
    }

    /// Visits the slot of each node of a key's trees, children first.
    fn each_node(&mut self, key: usize, mut each: impl FnMut(&mut Self, usize) -> Option<()>) -> Option<()> {
        let mut record = Record::new();
        self.read(key, &mut record)?;
        let (trees, _) = tree::split(&record)?;
        trees.iter().try_for_each(|tree| Tree::read(tree, self)?.each_node_outside(self, key, &(0..0), &mut each))
    }

    /// Returns a new part or node of a key.
    pub(crate) fn take_for(&mut self, key: usize, content: u8) -> Option<usize> {
        let at = self.take_free()?;
        (self.slots[at].content, self.slots[at].next) = (content, narrow(key));
        self.state.parts += 1;
        Some(at)
    }

    /// Frees a part or a node.
    pub(crate) fn free_part(&mut self, at: usize) -> Option<()> {
        self.free(at);
        self.state.parts = self.state.parts.checked_sub(1)?;
        Some(())
    }

    /// Returns a slot that is not in use.
    fn take_free(&mut self) -> Option<usize> {
        self.begin_relinking();
        let at = self.state.free as usize;
        if at == 0 {
            let at = self.state.used as usize;
            self.slots.get(at).filter(|slot| at > 0 && slot.content == FREE)?;
            self.state.used += 1;
            return Some(at);
        }
        self.state.free = self.slots.get(at).filter(|slot| slot.content == FREE)?.next;
        Some(at)
    }

    fn free(&mut self, at: usize) {
        #[cfg(test)]
        tests::die_if_due();
        let slot = &mut self.slots[at];
        (slot.content, slot.more, slot.next) = (FREE, 0, self.state.free);
        self.state.free = narrow(at);
    }

    fn is_relinking(&self) -> bool {
        self.state.relinking.load(Ordering::Relaxed) != 0
    }

    /// Makes the next owner of the lock link all slots again, unless `end_relinking` follows.
    pub(crate) fn begin_relinking(&self) {
        if !self.is_relinking() {
            mark(&self.state.relinking, 1);
        }
    }

    pub(crate) fn end_relinking(&mut self) {
        if self.is_relinking() {
            self.state.checksum = self.state.sum();
            mark(&self.state.relinking, 0);
        }
    }
}

/// Narrows the number of a slot or the length of a record.
pub(crate) fn narrow(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
