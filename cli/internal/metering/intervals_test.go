package metering

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/intake/intervalfile"
	"github.com/lacre-metrology/lacre/meter"
)

// origin is the start of interval 0, in minutes since 1970.
const origin = 29_497_140

// A sender signs tables as the command does, and reads its journal again for each.
type sender struct {
	t          *testing.T
	dir        string
	now        time.Time
	parameters []int64
	refused    []meter.Refused
	counter    uint64
	said       strings.Builder
}

func newSender(t *testing.T) *sender {
	return &sender{t: t, dir: t.TempDir(), now: time.Unix(60*(origin+15*1000), 0),
		parameters: interval.TypicalParameters()}
}

func rowAt(i int, counts uint32, status interval.Status) interval.Sample {
	return interval.Sample{StartMinute: origin + 15*uint32(i),
		Intervals: []interval.Counts{{Energy: [2]uint32{counts}, Status: status}}}
}

// tens returns the rows from one interval until another, with 10 counts each.
func tens(from, until int) (rows []interval.Sample) {
	for i := from; i < until; i++ {
		rows = append(rows, rowAt(i, 10, 0))
	}
	return rows
}

func (s *sender) send(table *intervalfile.Table) ([]interval.Sample, error) {
	s.said.Reset()
	j, err := readJournal(s.dir, s.parameters, s.refused)
	if err != nil {
		return nil, err
	}
	samples, err := j.plan(&base.App{Err: &s.said}, "file", table, s.now)
	for _, one := range samples {
		s.counter++
		if err := j.recorded(one.Channels(), s.counter, s.now); err != nil {
			s.t.Fatal(err)
		}
	}
	return samples, err
}

// expect sends rows. want lists the samples as "first interval+intervals@import register", and said is part of the
// messages or of the error.
func (s *sender) expect(want, said string, rows ...interval.Sample) {
	s.t.Helper()
	samples, err := s.send(&intervalfile.Table{Rows: rows, HasRegisters: rows[0].Registers[0] != 0})
	var got []string
	for _, one := range samples {
		got = append(got, fmt.Sprintf("%d+%d@%d", (one.StartMinute-origin)/15, len(one.Intervals), one.Registers[0]))
	}
	if err != nil {
		got = []string{"error"}
	}
	if text := fmt.Sprint(s.said.String(), err); strings.Join(got, " ") != want || !strings.Contains(text, said) {
		s.t.Errorf("got %q with %q, want %q with %q", got, text, want, said)
	}
}

func (s *sender) write(name, text string) {
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func withRegister(row interval.Sample, counts uint64) interval.Sample {
	row.Registers[0] = counts
	return row
}

func TestOnlyNewRowsAreSigned(t *testing.T) {
	for name, run := range map[string]func(*sender){
		"a longer export": func(s *sender) {
			s.expect("0+24@0 24+6@240", "", tens(0, 30)...)
			s.expect("", "nothing is new", tens(0, 30)...)
			s.expect("30+2@300", "2 of its 32 intervals are new", tens(0, 32)...)
		},
		"files out of order": func(s *sender) {
			s.expect("8+4@0", "", tens(8, 12)...)
			s.expect("0+2@40", "", tens(0, 2)...)
			s.expect("20+1@60", "lists the gap", tens(20, 21)...)
			s.expect("2+6@60 12+1@40", "", tens(0, 13)...)
		},
		"different counts": func(s *sender) {
			s.expect("0+2@0", "", tens(0, 2)...)
			s.expect("error", "[11 0] in 15 min instead of [10 0]", rowAt(1, 11, 0), rowAt(2, 10, 0))
			s.parameters[interval.ParameterLength] = 5
			s.expect("error", "in 5 min instead of", rowAt(1, 10, 0))
		},
		"flagged rows": func(s *sender) {
			rows := tens(0, 6)
			rows[1], rows[3], rows[5] = rowAt(1, 7, interval.ClockWasInvalid), rowAt(3, 1<<31, 0), rowAt(5, 10, 1)
			s.expect("0+1@0 1+1@10 2+1@10 3+1@20 4+2@20", "", rows...)
			s.expect("", "nothing is new", rows...)
			s.expect("1+1@10", "", tens(0, 3)...)
			s.expect("", "nothing is new", rows...)
			s.parameters[interval.ParameterMaximumPower] = 1e9
			s.expect("3+1@20", "", rows...)
		},
		"an unfinished row": func(s *sender) {
			s.now = time.Unix(60*(origin+35), 0)
			s.expect("0+2@0 2+1@20", "has not ended", tens(0, 3)...)
			s.expect("", "nothing is new", tens(0, 3)...)
			s.expect("error", "it is only", tens(0, 4)...)
			s.now = s.now.Add(time.Hour)
			s.expect("2+2@20", "", rowAt(1, 10, 0), rowAt(2, 30, 0), rowAt(3, 10, 0))
		},
		"the file's registers": func(s *sender) {
			s.expect("0+1@500", "", withRegister(rowAt(0, 10, 0), 500))
			s.expect("1+1@600", "the sample that ends there has [510 0]", withRegister(rowAt(1, 10, 0), 600))
		},
		"a gateway's refusal": func(s *sender) {
			s.expect("0+24@0 24+1@240", "", tens(0, 25)...)
			s.refused = []meter.Refused{{Counter: 2}}
			s.expect("24+1@240", "", tens(0, 25)...)
		},
		"an earlier release": func(s *sender) {
			s.write(registersFile, `{"at":"2026-01-31T03:30:00Z","import_counts":70,"export_counts":0}`)
			s.expect("2+2@70", "the 2 in file before that time are left out", tens(0, 4)...)
			s.expect("1+1@60", "are signed now", withRegister(rowAt(1, 10, 0), 60))
			s.expect("", "nothing is new", withRegister(rowAt(1, 10, 0), 60))
		},
		"a crash within a line": func(s *sender) {
			s.write(journalFile, `{"counter":1,"sta`)
			s.expect("0+1@0", "", tens(0, 1)...)
			s.expect("", "nothing is new", tens(0, 1)...)
			s.write(journalFile, "{\n")
			s.expect("error", "line 1 is damaged", tens(0, 1)...)
		},
	} {
		t.Run(name, func(t *testing.T) { run(newSender(t)) })
	}
}

func TestAnySplitOverlapAndOrderSignsEachIntervalOnce(t *testing.T) {
	for seed := range uint64(100) {
		r, s := rand.New(rand.NewPCG(seed, 0)), newSender(t)
		truth := make([]interval.Sample, 1+r.IntN(120))
		for i := range truth {
			truth[i] = rowAt(i, r.Uint32N(1000), interval.Status(r.IntN(2)))
		}
		signed, closing, last := make([]int, len(truth)), make(map[uint32][2]uint64), [2]uint64{}
		for left := r.IntN(8); left >= 0; left-- {
			rows := truth // the last file has everything
			if left > 0 {
				rows = nil
				from := r.IntN(len(truth))
				for i := from; i <= from+r.IntN(len(truth)) && i < len(truth); i++ {
					switch r.IntN(12) {
					case 0: // a gap
					case 1:
						rows = append(rows, rowAt(i, truth[i].Intervals[0].Energy[0], interval.ChipHadFault))
					default:
						rows = append(rows, truth[i])
					}
				}
			}
			samples, err := s.send(&intervalfile.Table{Rows: rows})
			if again, errAgain := s.send(&intervalfile.Table{Rows: rows}); err != nil || errAgain != nil || again != nil {
				t.Fatalf("seed %d: %v; the second time: %v, %v", seed, err, again, errAgain)
			}
			for _, one := range samples {
				valid := one.Refusal(s.parameters) == interval.Valid
				for k, c := range one.Intervals {
					i := int(one.StartMinute-origin)/15 + k
					if valid != (c == truth[i].Intervals[0]) {
						t.Fatalf("seed %d: interval %d is %v in a sample whose validity is %t", seed, i, c, valid)
					}
					if valid {
						signed[i]++
					}
				}
				want, joins := closing[one.StartMinute]
				if !joins {
					want = last
				}
				if one.Registers != want {
					t.Fatalf("seed %d: the registers are %d, want %d", seed, one.Registers, want)
				}
				if next := one.Next(15); valid {
					closing[next.StartMinute], last = next.Registers, next.Registers
				}
			}
		}
		for i, n := range signed {
			if n != 1 {
				t.Fatalf("seed %d: interval %d was signed %d times", seed, i, n)
			}
		}
	}
}
