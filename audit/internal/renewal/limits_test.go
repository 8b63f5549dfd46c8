package renewal

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestLimitsOfAStamp(t *testing.T) {
	statement := must(Parse(renewed())).Stamps[0].Statement
	for count, goodCount := range map[int]bool{0: false, 1: true, MaxResponses: true, MaxResponses + 1: false} {
		for size, goodSize := range map[int]bool{0: false, 1: true, MaxResponseBytes: true, MaxResponseBytes + 1: false} {
			_, err := NewStamp(statement, slices.Repeat([][]byte{make([]byte, size)}, count))
			if (err == nil) != (goodCount && goodSize) {
				t.Errorf("%d responses of %d bytes: %v", count, size, err)
			}
		}
	}
	padded := bytes.Replace(statement, []byte("earlier "), []byte("earlier 0"), 1)
	if _, err := NewStamp(padded, [][]byte{{1}}); err == nil {
		t.Error("a statement with a padded number is accepted")
	}
}

func TestParseNamesTheFirstFault(t *testing.T) {
	head := strings.Join(strings.SplitAfter(string(renewed()), "\n")[:2], "")
	for i, c := range []struct{ content, want string }{
		{strings.Repeat("\n", MaxBytes+1), "bytes, want at most"},
		{strings.Repeat("\n", MaxBytes), "more than 4096 lines"},
		{strings.Repeat("\r", maxLines+1), "more than 4096 lines"},
		{strings.Repeat("x\r\n", maxLines), "want the line"},
		{strings.TrimPrefix(head, Header), "want the line"},
		{Header + "proof 1 2\n", "want the line"},
		{Header + "certificate\n", "line 2: "},
		{Header + "certificate ?\n", "line 2: illegal base64"},
		{head + "proof 1 x\nproof 1 2 ?\n", "line 3: invalid syntax"},
		{head + "proof 2 2\n", "line 3: the proof leads from size 2 to 2"},
		{head + "proof 1 3\nproof 1 2\n", "surplus or misplaced"},
		{head + strings.Repeat("proof 1 2\n", maxProofs+1), "line 67: the file has more than 64 proofs"},
		{head + "proof 1 2" + strings.Repeat(" x", maxPathHashes+1), "line 3: the proof has more than 64 hashes"},
		{head + "stamp\n", "line 3: the stamp has 0 responses"},
	} {
		if _, err := Parse([]byte(c.content)); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("case %d: got %v, want %q", i, err, c.want)
		}
	}
}

func TestATreeOfAnotherLedgerIsNoPrefix(t *testing.T) {
	f := must(Parse(renewed()))
	other := f.Certificate.Checkpoint
	other.Origin += "0"
	if f.BeginsWith(f.Certificate.Checkpoint, other) {
		t.Error("only the size and the root are compared")
	}
}

// A response is one byte here, the end of its authority.
func TestAStampNeedsOneValidResponseAndLastsUntilTheLastEnd(t *testing.T) {
	verify := func(_, r []byte) (string, time.Time, time.Time, error) {
		return "authority", time.Unix(1, 0), time.Unix(int64(r[0]), 0), nil
	}
	f := &File{Stamps: []*Stamp{{Responses: [][]byte{{2}, {7}, {9}, {8}}}, {Responses: [][]byte{{3}}}}}
	dates, until := f.Dates(verify, time.Unix(5, 0))
	if dates[0].Problem != nil || dates[1].Problem == nil || until.Unix() != 9 {
		t.Errorf("got %v until %d, want a problem in only the second stamp, and 9", dates, until.Unix())
	}
}
