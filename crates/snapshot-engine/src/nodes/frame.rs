//! The layout of a node in memory: its lengths and state, then its name, a space and its address.
//!
//! Looking for a node waits for its cache lines. The header takes only four bytes, so that most nodes fit one line. If
//! a length does not fit a byte, the header is longer.

use core::mem::size_of;

/// Nodes start at multiples of this. A place is then a small number, and most new addresses fit where the old one was.
pub(crate) const UNIT: usize = 16;

/// Size of the header of most nodes: the size of the node in units, the lengths of name and address, and the state.
const SHORT: usize = 4;
/// Size of the header of a long node: 0 units and the state, then the same three numbers with 4 bytes each.
const LONG: usize = SHORT + 3 * size_of::<u32>();

/// A bit beside the state. Each change of the node clears it.
const MARK: u8 = 0x80;

/// A space separates name and address, so that both are copied at once into an `alive` line.
const SPACE: usize = 1;

/// The header of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    /// The length of the header.
    head: usize,
    /// The size of the node.
    pub(crate) room: usize,
    pub(crate) name_len: usize,
    addr_len: usize,
    pub(crate) state: NodeState,
}

/// The state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum NodeState {
    Gone,
    Alive,
    /// The node is at another place.
    Moved,
}

impl Frame {
    /// Creates the header of an alive node.
    pub(crate) fn new(name: &[u8], addr: &[u8]) -> Self {
        let (name_len, addr_len, state) = (name.len(), addr.len(), NodeState::Alive);
        // Any later address that fits the node has a length that fits the header.
        let is_short = name_len <= 255 && addr_len <= 255 - UNIT;
        let head = if is_short { SHORT } else { LONG };
        let room = (head + name_len + SPACE + addr_len).next_multiple_of(UNIT);
        Self { head, room, name_len, addr_len, state }
    }

    /// Reads the header of the node that starts here.
    #[inline]
    pub(crate) fn read(node: &[u8]) -> Self {
        let &[units, name_len, addr_len, state] = node.first_chunk().expect("a node is longer");
        let state = match state & !MARK {
            0 => NodeState::Gone,
            1 => NodeState::Alive,
            _ => NodeState::Moved,
        };
        if units == 0 {
            return Self::read_long(node, state);
        }
        let (name_len, addr_len) = (usize::from(name_len), usize::from(addr_len));
        Self { head: SHORT, room: usize::from(units) * UNIT, name_len, addr_len, state }
    }

    #[cold]
    fn read_long(node: &[u8], state: NodeState) -> Self {
        let (numbers, _) = node[SHORT..LONG].as_chunks();
        let [room, name_len, addr_len] =
            [0, 1, 2].map(|at| u32::from_ne_bytes(numbers[at]) as usize);
        Self { head: LONG, room, name_len, addr_len, state }
    }

    pub(crate) fn write(self, node: &mut [u8]) {
        if self.is_short() {
            node[0] = low_byte(self.room / UNIT);
            node[1] = low_byte(self.name_len);
        } else {
            let (numbers, _) = node[SHORT..LONG].as_chunks_mut();
            for (to, number) in numbers.iter_mut().zip([self.room, self.name_len]) {
                *to = word(number);
            }
            node[0] = 0;
        }
        self.update(node);
    }

    /// Writes the parts that can change.
    #[inline]
    pub(crate) fn update(self, node: &mut [u8]) {
        if self.is_short() {
            node[2] = low_byte(self.addr_len);
        } else {
            node[LONG - size_of::<u32>()..LONG].copy_from_slice(&word(self.addr_len));
        }
        node[3] = self.state as u8;
    }

    /// Marks the node that starts here.
    pub(crate) fn mark(node: &mut [u8]) {
        node[3] |= MARK;
    }

    pub(crate) fn is_marked(node: &[u8]) -> bool {
        node[3] & MARK != 0
    }

    const fn is_short(self) -> bool {
        self.head == SHORT
    }

    /// Returns the header with another address, unless the address needs more room or leaves too much of it unused.
    #[inline]
    pub(crate) fn with_addr(self, addr: &[u8], state: NodeState) -> Option<Self> {
        /// Unused bytes that are accepted when an address gets shorter. Most addresses have similar lengths, and moving
        /// a node is not worth a few bytes.
        const SPARE: usize = 2 * UNIT;
        let frame = Self { addr_len: addr.len(), state, ..self };
        (self.room.wrapping_sub(frame.addr_end()) < SPARE).then_some(frame)
    }

    pub(crate) const fn with_state(self, state: NodeState) -> Self {
        Self { state, ..self }
    }

    /// Returns the number of bytes that count as alive.
    #[inline]
    pub(crate) fn live(self) -> usize {
        // There is no branch, since the state is unpredictable.
        let is_alive = usize::from(self.state == NodeState::Alive);
        is_alive.wrapping_neg() & (Self::COUNTED + self.name_len + self.addr_len)
    }

    /// Bytes that count besides name and address.
    pub(crate) const COUNTED: usize = SHORT + SPACE;

    #[inline]
    pub(crate) fn name(self, node: &[u8]) -> &[u8] {
        &node[self.head..][..self.name_len]
    }

    pub(crate) fn name_mut(self, node: &mut [u8]) -> &mut [u8] {
        node[self.head + self.name_len] = b' ';
        &mut node[self.head..][..self.name_len]
    }

    /// Returns the address, if the node is alive.
    #[inline]
    pub(crate) fn addr(self, node: &[u8]) -> Option<&[u8]> {
        let is_alive = self.state == NodeState::Alive;
        is_alive.then(|| &node[self.addr_end() - self.addr_len..self.addr_end()])
    }

    #[inline]
    pub(crate) fn addr_mut(self, node: &mut [u8]) -> &mut [u8] {
        &mut node[self.addr_end() - self.addr_len..self.addr_end()]
    }

    /// Returns the name, a space and the address, if the node is alive.
    #[inline]
    pub(crate) fn text(self, node: &[u8]) -> Option<&[u8]> {
        (self.state == NodeState::Alive).then(|| &node[self.head..self.addr_end()])
    }

    const fn addr_end(self) -> usize {
        self.head + self.name_len + SPACE + self.addr_len
    }
}

fn word(number: usize) -> [u8; 4] {
    u32::to_ne_bytes(number.try_into().expect("a line is far shorter than 4 GiB"))
}

#[expect(clippy::cast_possible_truncation, reason = "a short header has only lengths that fit")]
const fn low_byte(number: usize) -> u8 {
    number as u8
}
