package main

import (
	"bytes"
	"testing"
)

func TestJoinDataKeepsTheMemory(t *testing.T) {
	module := func(data string) []byte {
		return append(appendBytes([]byte("\x00asm\x01\x00\x00\x00\x05\x03\x01\x00\x01\x0b"), []byte(data)), 0, 2, 1, 'x')
	}
	const at1, at5, at16384 = "\x00\x41\x01\x0b", "\x00\x41\x05\x0b", "\x00\x41\x80\x80\x01\x0b"
	given := module("\x03" + at5 + "\x01c" + at1 + "\x02ab" + at16384 + "\x01d")
	want := module("\x02" + at1 + "\x05ab\x00\x00c" + at16384 + "\x01d")
	if got, err := joinData(given); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %x, %v, want %x", got, err, want)
	}
	for name, bad := range map[string][]byte{
		"cut":     given[:len(given)-1],
		"overlap": module("\x02" + at5 + "\x01c" + at1 + "\x05abcde"),
		"passive": module("\x01\x01\x01c"),
		"too few": module("\x02" + at1 + "\x02ab"),
	} {
		if _, err := joinData(bad); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
