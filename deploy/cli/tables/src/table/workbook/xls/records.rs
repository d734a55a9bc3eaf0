//! The records of an `.xls` file, and their fields. `None` always means that the file is damaged.

use zeroize::Zeroizing;

/// Begins the workbook, a sheet, or a chart within a sheet.
pub(super) const BEGIN: u16 = 0x0809;
/// Ends what [`BEGIN`] has begun.
pub(super) const END: u16 = 0x000a;
/// Holds what did not fit into the record before it.
const CONTINUE: u16 = 0x003c;

/// The records that have not been read.
#[derive(Clone, Copy)]
pub(super) struct Records<'a>(pub(super) &'a [u8]);

/// The fields of a record that have not been read.
pub(super) struct Fields<'a> {
    bytes: &'a [u8],
    following: Records<'a>,
}

/// Texts by their index, in one allocation.
#[derive(Default)]
pub(super) struct Strings {
    text: Zeroizing<String>,
    ends: Vec<u32>,
}

impl<'a> Records<'a> {
    /// The type and the fields of the next record.
    pub(super) fn take(&mut self) -> Option<(u16, Fields<'a>)> {
        let ([a, b, c, d], rest) = self.0.split_first_chunk()?;
        let (bytes, rest) = rest.split_at_checked(u16::from_le_bytes([*c, *d]).into())?;
        self.0 = rest;
        let following = *self;
        Some((u16::from_le_bytes([*a, *b]), Fields { bytes, following }))
    }
}

impl Fields<'_> {
    /// Bytes that are left in this record, without its continuations.
    pub(super) const fn bytes_left(&self) -> usize {
        self.bytes.len()
    }

    /// Goes on to the next continuation if this record is used up.
    pub(super) fn has_more(&mut self) -> bool {
        while self.bytes.is_empty() {
            let Some((CONTINUE, next)) = { self.following }.take() else {
                return false;
            };
            *self = next;
        }
        true
    }

    pub(super) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let mut array = [0; N];
        for byte in &mut array {
            *byte = self.u8()?;
        }
        Some(array)
    }

    pub(super) fn u8(&mut self) -> Option<u8> {
        self.has_more().then_some(())?;
        self.bytes.split_off_first().copied()
    }

    pub(super) fn u16(&mut self) -> Option<u16> {
        self.array().map(u16::from_le_bytes)
    }

    pub(super) fn u32(&mut self) -> Option<u32> {
        self.array().map(u32::from_le_bytes)
    }

    /// A string after its length of two bytes.
    pub(super) fn string(&mut self) -> Option<Zeroizing<String>> {
        let length = self.u16()?;
        self.string_of(length.into())
    }

    /// A string of this many UTF-16 units, without its fonts and its phonetic reading.
    pub(super) fn string_of(&mut self, length: usize) -> Option<Zeroizing<String>> {
        const IS_WIDE: u8 = 1;
        const HAS_READING: u8 = 4;
        const HAS_FONTS: u8 = 8;
        let mut flags = self.u8()?;
        let fonts = if flags & HAS_FONTS == 0 {
            0
        } else {
            self.u16()?
        };
        let reading_bytes = if flags & HAS_READING == 0 {
            0
        } else {
            self.u32()?
        };
        let mut units = Zeroizing::new(Vec::with_capacity(length));
        while units.len() < length {
            // Each continuation says again how wide its characters are.
            if self.bytes.is_empty() {
                flags = self.u8()?;
                continue;
            }
            units.push(if flags & IS_WIDE == 0 {
                self.u8()?.into()
            } else {
                self.u16()?
            });
        }
        for _ in 0..4 * u64::from(fonts) + u64::from(reading_bytes) {
            self.u8()?;
        }
        Some(Zeroizing::new(String::from_utf16_lossy(&units)))
    }
}

impl Strings {
    /// Returns the index of the text.
    pub(super) fn add(&mut self, text: &str) -> Option<u32> {
        let index = self.ends.len().try_into().ok()?;
        self.text.push_str(text);
        self.ends.push(self.text.len().try_into().ok()?);
        Some(index)
    }

    pub(super) fn get(&self, index: u32) -> Option<&str> {
        let end = *self.ends.get(index as usize)?;
        let start = self.ends[..index as usize].last().map_or(0, |it| *it);
        self.text.get(start as usize..end as usize)
    }
}
