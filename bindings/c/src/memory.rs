//! Access to the caller's memory: input is copied, results are written at the end of a call.

use crate::failure::Failure;
use core::ptr::NonNull;
use core::slice;

/// The largest length that an object in memory can have.
const LONGEST: usize = isize::MAX.unsigned_abs();

/// Copies a value. The pointer need not be aligned.
///
/// # Safety
/// A pointer that is not NULL points to a `T`.
#[inline]
pub(crate) unsafe fn read<T: Copy>(pointer: *const T, field: &'static str) -> Result<T, Failure> {
    if pointer.is_null() {
        return Err(Failure::Null { field });
    }
    // SAFETY: the caller promises a `T`. All types here consist of numbers and pointers, so any bytes are valid.
    Ok(unsafe { pointer.read_unaligned() })
}

/// Copies a struct that begins with its own size. With any other size this is an error and nothing else is read, so a
/// struct that gains a field must still accept its previous size, or compiled programs stop working. `of` is the
/// struct's name; `field` and `size_field` are the names for errors.
///
/// # Safety
/// A pointer that is not NULL points to as many bytes as the first number there says.
pub(crate) unsafe fn read_sized<T: Copy>(
    pointer: *const T,
    [field, size_field]: [&'static str; 2],
    of: &'static str,
) -> Result<T, Failure> {
    let known = size_of::<T>();
    // SAFETY: the struct begins with its size in every version of the header.
    let size = unsafe { read(pointer.cast::<usize>(), field) }?;
    if size != known {
        return Err(Failure::Size { field: size_field, of, size, known });
    }
    // SAFETY: the caller promises so many bytes, which are a whole `T`.
    unsafe { read(pointer, field) }
}

/// Borrows a UTF-8 string that contains no NUL. A trailing NUL usually means an off-by-one length.
///
/// # Safety
/// As for [`bytes`].
pub(crate) unsafe fn text<'a>(
    pointer: *const core::ffi::c_char,
    length: usize,
    fields: [&'static str; 2],
) -> Result<&'a str, Failure> {
    // SAFETY: guaranteed by this function's safety contract.
    let bytes = unsafe { bytes(pointer.cast(), length, fields) }?;
    as_text(bytes, fields[0])
}

/// Validates that bytes are UTF-8 and contain no NUL.
pub(crate) fn as_text<'a>(bytes: &'a [u8], field: &'static str) -> Result<&'a str, Failure> {
    str::from_utf8(bytes).ok().filter(|text| !text.contains('\0')).ok_or(Failure::NotText { field })
}

/// Borrows bytes. NULL is allowed if the length is 0.
///
/// # Safety
/// A pointer that is not NULL points to `length` bytes, which do not change while they are borrowed.
#[inline]
pub(crate) unsafe fn bytes<'a>(
    pointer: *const core::ffi::c_void,
    length: usize,
    fields: [&'static str; 2],
) -> Result<&'a [u8], Failure> {
    let [field, length_field] = fields;
    if length == 0 {
        return Ok(&[]);
    }
    if pointer.is_null() {
        return Err(Failure::Null { field });
    }
    if length > LONGEST {
        return Err(Failure::TooLong { field: length_field, length });
    }
    // SAFETY: the caller promises so many bytes, and the length is possible.
    Ok(unsafe { slice::from_raw_parts(pointer.cast(), length) })
}

/// An input array in the caller's memory. Its items are copied one by one, so it need not be aligned.
#[derive(Clone, Copy)]
pub(crate) struct Items<T> {
    first: *const T,
    count: usize,
}

impl<T: Copy> Items<T> {
    /// Takes an array. NULL is allowed if the count is 0.
    ///
    /// # Safety
    /// A pointer that is not NULL points to `count` items, which do not change while this value exists.
    pub(crate) unsafe fn new(first: *const T, count: usize, fields: [&'static str; 2]) -> Result<Items<T>, Failure> {
        let [field, count_field] = fields;
        if count > 0 && first.is_null() {
            return Err(Failure::Null { field });
        }
        if count > LONGEST / size_of::<T>() {
            return Err(Failure::TooLong { field: count_field, length: count });
        }
        Ok(Items { first, count })
    }

    /// Returns pointers to the items, for structs that begin with their size.
    pub(crate) fn places(self) -> impl Iterator<Item = *const T> {
        (0..self.count).map(move |index| self.first.wrapping_add(index))
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = T> {
        self.from(0)
    }

    /// Returns the items from the `first` on.
    pub(crate) fn from(self, first: usize) -> impl Iterator<Item = T> {
        // SAFETY: the caller of `new` promised `count` items.
        (first..self.count).map(move |index| unsafe { self.first.add(index).read_unaligned() })
    }
}

/// A non-NULL out parameter.
#[derive(Clone, Copy)]
pub(crate) struct OutPtr<T>(NonNull<T>);

impl<T> OutPtr<T> {
    /// Wraps an out parameter for one value.
    ///
    /// # Safety
    /// A pointer that is not NULL points to memory for a `T`, which only the library uses until the call returns.
    #[inline]
    pub(crate) unsafe fn new(pointer: *mut T, field: &'static str) -> Result<OutPtr<T>, Failure> {
        // `ok_or` would construct and drop an error on every call.
        match NonNull::new(pointer) {
            Some(pointer) => Ok(OutPtr(pointer)),
            None => Err(Failure::Null { field }),
        }
    }

    /// Wraps an output array. NULL is allowed if the count is 0.
    ///
    /// # Safety
    /// As for [`new`](OutPtr::new), with memory for `count` of them.
    pub(crate) unsafe fn several(
        pointer: *mut T,
        count: usize,
        fields: [&'static str; 2],
    ) -> Result<OutPtr<T>, Failure> {
        let [field, count_field] = fields;
        if count > LONGEST / size_of::<T>() {
            return Err(Failure::TooLong { field: count_field, length: count });
        }
        match NonNull::new(pointer) {
            Some(pointer) => Ok(OutPtr(pointer)),
            None if count == 0 => Ok(OutPtr(NonNull::dangling())),
            None => Err(Failure::Null { field }),
        }
    }

    /// Writes the result.
    #[inline]
    pub(crate) fn put(self, value: T) {
        // SAFETY: the caller of `new` promised memory for one. It need not be aligned.
        unsafe { self.0.write_unaligned(value) }
    }

    /// Returns the element with this index.
    ///
    /// # Safety
    /// The index is below the count that this was made with.
    #[inline]
    pub(crate) unsafe fn at(self, index: usize) -> OutPtr<T> {
        // SAFETY: the caller promises that the index is in the array.
        OutPtr(unsafe { self.0.add(index) })
    }
}

/// Writes a result unless the pointer is NULL.
///
/// # Safety
/// A pointer that is not NULL points to memory for a `T`.
pub(crate) unsafe fn put_if_wanted<T>(pointer: *mut T, value: T) {
    if !pointer.is_null() {
        // SAFETY: the caller promises memory for one.
        unsafe { pointer.write_unaligned(value) }
    }
}

/// An output buffer in the caller's memory.
#[derive(Clone, Copy)]
pub(crate) struct Buffer {
    first: OutPtr<u8>,
    capacity: usize,
}

impl Buffer {
    /// Takes a buffer. NULL is allowed if the capacity is 0.
    ///
    /// # Safety
    /// A pointer that is not NULL points to `capacity` bytes, which only the library uses until the call returns.
    pub(crate) unsafe fn new(first: *mut u8, capacity: usize) -> Result<Buffer, Failure> {
        // SAFETY: guaranteed by this function's safety contract.
        let first = unsafe { OutPtr::several(first, capacity, ["buffer", "capacity"]) }?;
        Ok(Buffer { first, capacity })
    }

    /// Returns an error if so many bytes do not fit.
    pub(crate) fn fits(self, length: usize) -> Result<(), Failure> {
        match length <= self.capacity {
            true => Ok(()),
            false => Err(Failure::BufferTooSmall { capacity: self.capacity, length }),
        }
    }

    /// Writes the bytes, if all of them fit.
    pub(crate) fn put(self, bytes: &[u8]) -> Result<(), Failure> {
        self.fits(bytes.len())?;
        // SAFETY: the bytes fit, and the buffer is the caller's, so the two do not overlap.
        unsafe { self.first.0.copy_from_nonoverlapping(NonNull::from(bytes).cast(), bytes.len()) }
        Ok(())
    }
}

/// A buffer, or none if the caller asks for the length only.
#[derive(Clone, Copy)]
pub(crate) struct OptionalBuffer(Option<Buffer>);

impl OptionalBuffer {
    /// Takes a buffer. NULL with a capacity of 0 asks for the length only.
    ///
    /// # Safety
    /// As for [`Buffer::new`].
    pub(crate) unsafe fn new(first: *mut u8, capacity: usize) -> Result<OptionalBuffer, Failure> {
        if first.is_null() && capacity == 0 {
            return Ok(OptionalBuffer(None));
        }
        // SAFETY: guaranteed by this function's safety contract.
        unsafe { Buffer::new(first, capacity) }.map(|buffer| OptionalBuffer(Some(buffer)))
    }

    /// Writes the bytes, if there is a buffer.
    pub(crate) fn put(self, bytes: &[u8]) -> Result<(), Failure> {
        self.0.map_or(Ok(()), |buffer| buffer.put(bytes))
    }

    /// Writes text and a NUL, if there is a buffer.
    pub(crate) fn put_text(self, text: &str) -> Result<(), Failure> {
        let Some(buffer) = self.0 else {
            return Ok(());
        };
        buffer.fits(text.len().saturating_add(1))?;
        buffer.put(text.as_bytes())?;
        // SAFETY: there is room for one byte more than the text has.
        unsafe { buffer.first.at(text.len()) }.put(0);
        Ok(())
    }
}
