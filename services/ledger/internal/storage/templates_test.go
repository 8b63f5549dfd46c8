package storage

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"
	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/core/wire"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// registered returns the values of n similar meters.
func (m *maker) registered(first, n int) map[string][]byte {
	values := map[string][]byte{}
	model := m.bytes(300)
	for i := range n {
		values[state.MeterKey(fmt.Sprint(first+i))] = wire.MustEncode(&statev1.Meter{Registration: m.bytes(32),
			RegistrationPayload: model})
	}
	return values
}

func TestPlainAndCompressedMetersAreReadSideBySide(t *testing.T) {
	dir := t.TempDir()
	s, m := mustOpen(t, dir, small()), newMaker(t, testseed.New(t))
	want := map[string][]byte{}
	for _, step := range []struct {
		first, n   int
		compressed bool
		store      byte
	}{
		{0, minCompressed - 1, false, tipVersion},
		{50, minCompressed - 1, false, tipVersion},
		{40, 50, true, templatesVersion},
		{80, 50, true, templatesVersion},
		{40, 1, false, templatesVersion}, // replaces the meter that is the first template
	} {
		values := m.registered(step.first, step.n)
		values["m/large"] = wire.MustEncode(&statev1.Meter{RegistrationPayload: m.bytes(maxCompressedBytes)})
		maps.Copy(want, values)
		must(t, s.Commit(m.batch(m.written(values), m.written(nil))))
		must(t, s.Close())
		s = mustOpen(t, dir, small())
		wantState(t, s, want)
		must(t, view(s.db, func(tx *bbolt.Tx) error {
			stored, err := tableState.get(tx, []byte(state.MeterKey(fmt.Sprint(step.first+step.n-1))))
			tip, failed := tableMeta.get(tx, keyTip)
			if len(stored) < 100 != step.compressed || tip[0] != step.store {
				t.Errorf("%+v: a meter takes %d bytes in a store of version %d", step, len(stored), tip[0])
			}
			return errors.Join(err, failed)
		}))
	}
}

func TestALostTemplateIsDamage(t *testing.T) {
	for name, lose := range map[string]func(*bbolt.Tx) error{
		"table":   func(tx *bbolt.Tx) error { return tx.DeleteBucket([]byte(tableTemplates)) },
		"row":     func(tx *bbolt.Tx) error { return tx.Bucket([]byte(tableTemplates)).Delete(number(1)) },
		"content": func(tx *bbolt.Tx) error { return tx.Bucket([]byte(tableTemplates)).Put(number(1), make([]byte, 350)) },
	} {
		dir := t.TempDir()
		s, m := mustOpen(t, dir, small()), newMaker(t, 94)
		must(t, s.Commit(m.batch(m.written(m.registered(0, 20)), m.written(nil))))
		must(t, s.Close())
		tamper(t, dir, lose)
		var lost *DataLossError
		if _, err := Open(dir, small()); !errors.As(err, &lost) {
			t.Errorf("%s: Open returned %v", name, err)
		}
		s, err := OpenDamaged(dir, small())
		must(t, err)
		if value, err := s.Get([]byte("m/3")); !errors.As(err, &lost) {
			t.Errorf("%s: the meter is %x (%v)", name, value, err)
		}
		must(t, s.Close())
	}
}

func TestTemplatesCombineWithEveryFormOfTheTip(t *testing.T) {
	for i := range uint64(8) {
		want := tip{blocks: 9, templates: 3, base: i & 1, quiet: i & 2, moved: coldExtent{tiles: i & 4},
			cosignature: []byte("c")}
		if got, err := decodeTip(want.encode()[sealBytes:]); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%+v is read as %+v (%v)", want, got, err)
		}
	}
}

// Stores contain these bytes, so a new version of the library must still read them.
func TestTheCompressedFormIsStable(t *testing.T) {
	template := append([]byte{0}, "a meter of model A, number 0001"...)
	block := []byte{31, 28<<2 | 2, 31, 0, 1 << 2, '4', '2'} // the length, 29 bytes of the template, 2 literal bytes
	if got := expand(template, block); string(got) != "a meter of model A, number 0042" {
		t.Errorf("got %q", got)
	}
}

func FuzzTemplates(f *testing.F) {
	model := []byte("a meter of model A, number 0001")
	f.Add(model, slices.Concat(model, model[3:]))
	f.Add(append([]byte{0}, model...), []byte{31, 28<<2 | 2, 31, 0, 1 << 2, '4', '2'})
	f.Fuzz(func(t *testing.T, first, value []byte) {
		if got := expand(first, value); len(got) > maxCompressedBytes {
			t.Fatalf("%d bytes were decompressed", len(got))
		}
		w := state.Write{Key: []byte("m/1"), Value: value}
		if !compressible(w) || !compressible(state.Write{Key: w.Key, Value: first}) {
			return
		}
		template := s2.MakeDict(clone(first), nil)
		if got := expand(template.Bytes(), compress(w, template, 1)[2:]); !bytes.Equal(got, value) {
			t.Fatalf("%x is read as %x", value, got)
		}
	})
}
