package storage

import (
	"context"
	"io"
	"testing"
)

// duringPut is cold storage that calls a function before each upload.
type duringPut struct {
	Cold
	call func()
}

func (d *duringPut) Put(ctx context.Context, name string, from io.Reader, size int64) error {
	d.call()
	return d.Cold.Put(ctx, name, from, size)
}

func TestARepairDuringAMoveKeepsTheCountOfBytes(t *testing.T) {
	peer, _, _ := recordStore(t, nil)
	objects := newShelf()
	c := &duringPut{Cold: objects, call: func() {}}
	s, _, _ := recordStore(t, c)
	_, err := s.MoveRecords(t.Context(), 0, nil)
	must(t, err)
	before := s.ColdRecordBytes()
	clear(objects.objects)
	if _, err := s.CheckCold(t.Context(), new(ColdPlace)); err == nil {
		t.Fatal("the lost object was read")
	}
	c.call = func() {
		c.call = func() {}
		_, err := s.RepairRecords(t.Context(), s.DamagedRecords()[0], fetchFrom(peer, peer))
		if must(t, err); s.ColdRecordBytes() == before {
			t.Fatal("the rebuilt object has the same size")
		}
	}
	moveRecords(t, s)
	var want int64
	for _, content := range objects.objects {
		want += int64(len(content))
	}
	if got := s.ColdRecordBytes(); got != want || len(s.DamagedRecords()) > 0 {
		t.Errorf("%d bytes are counted, %d are stored; damaged: %v", got, want, s.DamagedRecords())
	}
}

// A pass reads every byte of every object once, and lists each damaged object of either kind.
func TestCheckColdCoversEveryObject(t *testing.T) {
	c := newShelf()
	s, _, _ := recordStore(t, c)
	moveRecords(t, s)
	moveAll(t, s)
	pass := func() (objects, damaged int, bytes int64) {
		for at := new(ColdPlace); ; objects++ {
			size, err := s.CheckCold(t.Context(), at)
			if size == 0 {
				must(t, err)
				return objects, damaged, bytes
			}
			if bytes += size; err != nil {
				damaged++
			}
		}
	}
	objects, damaged, bytes := pass()
	if objects != len(c.objects) || damaged > 0 || bytes != s.ColdBytes()+s.ColdRecordBytes() {
		t.Errorf("%d of %d objects with %d bytes were read, %d are damaged", objects, len(c.objects), bytes, damaged)
	}
	for _, content := range c.objects {
		content[len(content)-1] ^= 1
	}
	_, damaged, _ = pass()
	records, raws := len(s.DamagedRecords()), len(s.DamagedRawVectors())
	if damaged != objects || records == 0 || raws == 0 || records+raws != objects {
		t.Errorf("%d of %d objects are damaged; %d and %d are listed", damaged, objects, records, raws)
	}
}
