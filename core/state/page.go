package state

import "encoding/binary"

// A page of counters (lacre.state.v1.CounterPage) is read and written in its encoded form. Each measurement changes
// only one of its 32 numbers, and decoding and re-encoding the other 31 would cost more than all other state handling
// for the measurement. The format is
//
//	page = 0x0a, length varint, 32 varints: a leaf's index plus one, 0 where missing

const pageTag = 1<<3 | 2 // field 1, a packed list

// emptyPage is a page without measurements.
var emptyPage = (&[2 + CountersPerPage]byte{pageTag, CountersPerPage})[:]

// splitPage returns the number stored for a counter, and the encoded numbers before and after it. It returns ok ==
// false if the page is malformed.
func splitPage(page []byte, counter uint64) (before []byte, plusOne uint64, after []byte, ok bool) {
	if len(page) == 0 || page[0] != pageTag {
		return nil, 0, nil, false
	}
	length, n := binary.Uvarint(page[1:])
	if n <= 0 || length != uint64(len(page)-1-n) {
		return nil, 0, nil, false
	}
	numbers := page[1+n:]
	slot := int(counter % CountersPerPage)
	from := 0
	to := 0
	ended := 0
	for i, b := range numbers {
		if b >= 0x80 {
			continue
		}
		if ended++; ended == slot {
			from = i + 1
		} else if ended == slot+1 {
			to = i + 1
		}
	}
	if ended != CountersPerPage || numbers[len(numbers)-1] >= 0x80 {
		return nil, 0, nil, false
	}
	plusOne, n = binary.Uvarint(numbers[from:to])
	return numbers[:from], plusOne, numbers[to:], n == to-from
}

// joinPage builds a page from three parts: the preceding encoded numbers, one number (plusOne), and the following
// encoded numbers.
func joinPage(before []byte, plusOne uint64, after []byte) []byte {
	number := binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen64), plusOne)
	length := len(before) + len(number) + len(after)
	page := append(make([]byte, 0, 3+length), pageTag) // the length has two bytes at most
	page = binary.AppendUvarint(page, uint64(length))
	return append(append(append(page, before...), number...), after...)
}

// PageKey returns the state key of the page that holds a counter of a meter.
func PageKey(meter string, counter uint64) string {
	return numbered(PrefixPage+meter, counter/CountersPerPage)
}

// SplitPageKey splits a key from PageKey into the prefix shared by all pages of the meter and the page number,
// which is in the last 8 bytes. It returns ok == false for other keys.
func SplitPageKey(key []byte) (meter []byte, page uint64, ok bool) {
	at := len(key) - 8
	if at <= len(PrefixPage) || string(key[:len(PrefixPage)]) != PrefixPage || key[at-1] != 0 {
		return nil, 0, false
	}
	return key[:at], binary.BigEndian.Uint64(key[at:]), true
}

// CountersPerPage is how many counters share a CounterPage.
const CountersPerPage = 32
