package renewal

import (
	"archive/zip"
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func vector(name string) []byte { return must(os.ReadFile("../../../core/testdata/renewal/" + name)) }

func renewed() []byte {
	packed := vector("2046.zip")
	return must(fs.ReadFile(must(zip.NewReader(bytes.NewReader(packed), int64(len(packed)))), "bundle.renewal"))
}

func TestParse(t *testing.T) {
	text := string(renewed())
	saved := "\ufeff" + strings.ReplaceAll(text, "\n", " \r\n") + "\r\n"
	if got := must(Parse([]byte(saved))).Bytes(); string(got) != text {
		t.Error("a file that an editor saved has another content")
	}
	changed := func(change func(*File)) string {
		f := must(Parse([]byte(text)))
		change(f)
		return string(f.Bytes())
	}
	lines := strings.SplitAfter(text, "\n")
	for name, bad := range map[string]string{
		"no certificate":     Header,
		"a repeated proof":   strings.Join(slices.Insert(slices.Clone(lines), 2, lines[2]), ""),
		"a padded number":    strings.Replace(text, "proof ", "proof 0", 1),
		"an unknown line":    text + "note\n",
		"a last covers line": text + "covers\n",
		"too many lines":     text + strings.Repeat("\n", maxLines),
		"another response":   changed(func(f *File) { f.Stamps[0].Responses[0][9]++ }),
		"no response":        changed(func(f *File) { f.Stamps[len(f.Stamps)-1].Responses = nil }),
		"another order":      changed(func(f *File) { slices.Reverse(f.Stamps) }),
		"no covering proof":  changed(func(f *File) { f.CoverProofs[0] = nil }),
	} {
		if _, err := Parse([]byte(bad)); err == nil {
			t.Errorf("a file with %s is accepted", name)
		}
	}
}

// The model follows the definition: a response is valid if it has not expired, or if a valid response of a later stamp
// is from before its end. A response is two bytes here: its date and its end. The date 0 stands for a stranger's.
func TestDatesAgreeWithTheModel(t *testing.T) {
	at := func(b byte) time.Time { return time.Unix(int64(b), 0) }
	verify := func(_, r []byte) (string, time.Time, time.Time, error) {
		if r[0] == 0 {
			return "", at(0), at(r[1]), errors.New("not trusted")
		}
		return "authority", at(r[0]), at(r[1]), nil
	}
	rapid.Check(t, func(t *rapid.T) {
		response := rapid.Map(rapid.SliceOfN(rapid.ByteMax(8), 2, 2), func(r []byte) []byte {
			return []byte{r[0], r[0] + r[1]}
		})
		stamps := rapid.SliceOfN(rapid.SliceOfN(response, 1, 3), 1, 5).Draw(t, "stamps")
		now, f := rapid.ByteRange(4, 12).Draw(t, "now"), new(File)
		var valid func(from int) []byte // the dates of the valid responses from a stamp on
		valid = func(from int) (dates []byte) {
			for i := from; i < len(stamps); i++ {
				for _, r := range stamps[i] {
					if r[0] != 0 && slices.Min(append(valid(i+1), now)) <= r[1] {
						dates = append(dates, r[0])
					}
				}
			}
			return dates
		}
		for _, responses := range stamps {
			f.Stamps = append(f.Stamps, &Stamp{Responses: responses})
		}
		dates, _ := f.Dates(verify, at(now))
		for i, got := range dates {
			var want time.Time
			if all := valid(i); all != nil {
				want = at(slices.Min(all))
			}
			if !got.Time.Equal(want) {
				t.Fatalf("stamp %d has the date %v, want %v", i, got.Time, want)
			}
		}
	})
}

func TestAStampContainsOnlyItsRecords(t *testing.T) {
	f := must(Parse(renewed()))
	first, newest := f.Stamps[0].Certificate.Checkpoint, f.Stamps[len(f.Stamps)-1].Certificate.Checkpoint
	if got := f.FirstStampContaining(newest, first.Size-1); got != 0 {
		t.Errorf("the last record of the first stamp is in stamp %d", got)
	}
	if got := f.FirstStampContaining(newest, first.Size); got != len(f.Stamps)-1 {
		t.Errorf("the next record is in stamp %d", got)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(renewed())
	f.Fuzz(func(t *testing.T, content []byte) {
		if file, err := Parse(content); err == nil {
			if text, _, err := userfile.Lines(content); err != nil || !bytes.Equal(file.Bytes(), text) {
				t.Errorf("the file has two forms: %v", err)
			}
		}
	})
}

func FuzzRetirements(f *testing.F) {
	trusted, genuine := must(trust.Parse(vector("newest.trust"))), vector("retirements")
	want := must(VerifyRetirements(genuine, trusted))
	forged := vector("forged.retirements")
	f.Add(genuine)
	f.Add(forged)
	headers := func(file []byte) int { return bytes.Index(file, []byte("header ")) }
	f.Add(slices.Concat(genuine[:headers(genuine)], forged[headers(forged):]))
	f.Fuzz(func(t *testing.T, content []byte) {
		got, err := VerifyRetirements(content, trusted)
		maps.DeleteFunc(got, func(size uint64, at time.Time) bool { return at.Equal(want[size]) })
		if len(got) > 0 {
			t.Errorf("false dates: %v, %v", got, err)
		}
	})
}
