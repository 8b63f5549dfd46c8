package renewer

import (
	"bytes"
	"os"
	"testing"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/platform/trustfile"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestNoCopyDisplacesAStamp(t *testing.T) {
	const vectors = "../../../../core/testdata/renewal/"
	trusted := must(trustfile.Read(vectors + "newest.trust"))
	whole := must(receiptcheck.OpenCase(must(os.ReadFile(vectors + "2041.zip")))).Entries[receiptcheck.CaseRenewal]
	stamps := must(renewal.Parse(whole)).Stamps
	part := func(from, until int) []byte {
		f := must(renewal.Parse(whole))
		f.Stamps = f.Stamps[from:until]
		f.CoverProofs = f.CoverProofs[from : until-1]
		return f.Bytes()
	}
	first := part(0, 1)
	later := part(1, len(stamps))
	damaged := []byte(string(whole) + "a note\n")

	for name, c := range map[string]struct {
		earlier []byte
		copies  [][]byte
		want    []byte
		damaged bool
	}{
		"longer but damaged":   {first, [][]byte{damaged}, first, true},
		"longer but later":     {first, [][]byte{later}, first, false},
		"truncated":            {whole, [][]byte{first}, whole, false},
		"renewed":              {first, [][]byte{whole}, whole, false},
		"earliest copy":        {nil, [][]byte{later, first}, first, false},
		"only the copy parses": {damaged, [][]byte{whole}, whole, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := &builder{Request: Request{Trust: trusted, Earlier: c.earlier, Copies: c.copies}}
			chosen, damageErr := b.chooseEarlier()
			if !bytes.Equal(chosen.Bytes(), c.want) || (damageErr != nil) != c.damaged {
				t.Errorf("chose %d stamps from number %d; damage: %v", len(chosen.Stamps),
					chosen.Stamps[0].Number, damageErr)
			}
		})
	}
}
