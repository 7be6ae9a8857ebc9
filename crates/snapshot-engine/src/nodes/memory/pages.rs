//! Bytes from the operating system, in large pages if it has them. Few bytes, and all without `std`, come from the
//! allocator.

use alloc::boxed::Box;
use core::ops::{Deref, DerefMut};

/// The size of a large page.
pub(super) const HUGE: usize = 2 * 1024 * 1024;

/// The maximum number of bytes from the allocator, enough for an empty table. Mapping them would take longer than the
/// replay of a small file, and stops the other threads of the process.
#[cfg(feature = "std")]
const MAX_ALLOCATED: usize = 64 * 1024;

/// Zeroed bytes.
#[derive(Debug)]
pub(in crate::nodes) enum Memory {
    Allocated(Box<[u8]>),
    /// Aligned to a cache line. Pages that are never written take no memory.
    #[cfg(feature = "std")]
    Mapped(memmap2::MmapMut),
}

impl Memory {
    /// Allocates `len` bytes.
    ///
    /// # Panics
    /// Panics if there is no memory.
    pub(in crate::nodes) fn new(len: usize) -> Self {
        #[cfg(feature = "std")]
        if len > MAX_ALLOCATED {
            return Self::Mapped(memmap2::MmapMut::map_anon(len).expect("there is memory"));
        }
        Self::Allocated(alloc::vec![0; len].into())
    }

    /// Allocates bytes that will mostly be used.
    pub(in crate::nodes) fn huge(len: usize) -> Self {
        #[cfg(feature = "std")]
        if len > MAX_ALLOCATED && len < HUGE {
            // Allocate all pages at once: page faults one by one take several times as long.
            let pages = memmap2::MmapOptions::new().len(len).populate().map_anon();
            return Self::Mapped(pages.expect("there is memory"));
        }
        let memory = Self::new(len);
        #[cfg(all(feature = "std", target_os = "linux"))]
        if let Self::Mapped(pages) = &memory {
            // A kernel without large pages returns an error, and small pages work as well.
            let _ = pages.advise(memmap2::Advice::HugePage);
        }
        memory
    }
}

impl Deref for Memory {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match self {
            Self::Allocated(bytes) => bytes,
            #[cfg(feature = "std")]
            Self::Mapped(pages) => pages,
        }
    }
}

impl DerefMut for Memory {
    #[inline]
    fn deref_mut(&mut self) -> &mut [u8] {
        match self {
            Self::Allocated(bytes) => bytes,
            #[cfg(feature = "std")]
            Self::Mapped(pages) => pages,
        }
    }
}
