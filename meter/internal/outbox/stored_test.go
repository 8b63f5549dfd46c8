package outbox

import (
	"os"
	"slices"
	"testing"
)

// Release 0.1.0 wrote the outbox with the steps of TestLifeOfSamples, and release 0.6.0 writes the same bytes. Of four
// samples, 1 and 4 have a receipt, 2 was refused, and 3 is pending.
func TestAReleasedOutboxOpens(t *testing.T) {
	path := t.TempDir()
	if err := os.CopyFS(path, os.DirFS("testdata/released/0.1.0")); err != nil {
		t.Fatal(err)
	}
	dir, err := OpenDir(path)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	o := open(t, dir)

	fresh := open(t, newMemory())
	add(t, fresh, 4)
	if o.Head() != fresh.Head() {
		t.Errorf("head %+v, want %+v", o.Head(), fresh.Head())
	}
	if e, err := o.Read(3); err != nil || string(e.RawVector) != "raw vector 0 of counter 3" {
		t.Errorf("sample 3: %+v, %v", e, err)
	}
	for _, counter := range []uint64{1, 4} {
		if b, err := o.Receipt(counter); err != nil || !slices.Equal(b, receiptOf(counter)) {
			t.Errorf("receipt %d: %q, %v", counter, b, err)
		}
	}
	if _, err := o.Retry(2); err != nil {
		t.Errorf("retry of the refused sample: %v", err)
	}

	add(t, o, 1)
	if got := counters(open(t, dir).Pending()); !slices.Equal(got, []uint64{2, 3, 5}) {
		t.Errorf("pending %v after a restart, want [2 3 5]", got)
	}
}
