package batch

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

func TestATableListsAtMostMaxStatements(t *testing.T) {
	table := func(meters int) string { return "Our meters\nmeter\n" + strings.Repeat("m\n", meters) }
	if lines, err := read(table(MaxStatements), wanted, nil, nil); err != nil || len(lines) != MaxStatements {
		t.Errorf("%d lines, %v", len(lines), err)
	}
	for _, meters := range []int{MaxStatements + 1, 3 * MaxStatements} {
		if _, err := read(table(meters), wanted, nil, nil); !errors.Is(err, errTooMany) {
			t.Errorf("%d meters: %v", meters, err)
		}
	}
	wide := strings.Repeat(strings.Repeat(",", 900)+"x\n", 10_000)
	if _, err := ParseTable(wide); err == nil || !strings.Contains(err.Error(), "unused columns") {
		t.Errorf("9,000,000 cells: %v", err)
	}
}

func TestFaultsAreBounded(t *testing.T) {
	n := newOffice(t)
	for name, row := range map[string]string{"unknown meters": "m%d\n", "cells without a column": "m%d,x,y\n"} {
		text := []byte("meter\n")
		for i := range 5000 {
			text = fmt.Appendf(text, row, i)
		}
		table, err := ParseTable(string(text))
		if err != nil {
			t.Fatal(err)
		}
		_, err = (&Drafting{Change: "suspend", Ledger: n.Store, NetworkID: n.ID, Now: today(n)}).Draft(table)
		var faults FaultsError
		if !errors.As(err, &faults) || len(faults) > maxFaults+2 || strings.Count(err.Error(), "\n") != maxFaults ||
			!strings.HasPrefix(err.Error(), "more than 1000 faults") {
			t.Errorf("%s: %d faults: %.200v", name, len(faults), err)
		}
	}
}

func TestDraftingLoadsItsMetersAtOnce(t *testing.T) {
	n := newOffice(t)
	table, err := ParseTable("meter\nA\nb\n")
	if err != nil {
		t.Fatal(err)
	}
	var loads [][]string
	d := Drafting{Change: "suspend", Ledger: n.Store, NetworkID: n.ID, Now: today(n),
		Load: func(meters []string) error { loads = append(loads, meters); return nil }}
	if messages, err := d.Draft(table); err != nil || len(messages) != 2 || fmt.Sprint(loads) != "[[a b]]" {
		t.Errorf("%d statements, %v; loaded %v", len(messages), err, loads)
	}
	failed := errors.New("no answer")
	d.Load = func([]string) error { return failed }
	if _, err := d.Draft(table); !errors.Is(err, failed) {
		t.Errorf("got %v, want %v", err, failed)
	}
}

func TestTwoMetersOfATableCannotShareAKey(t *testing.T) {
	n := newOffice(t)
	key := statetest.Key("one").Public().(ed25519.PublicKey)
	table, err := ParseTable(fmt.Sprintf("meter,key\nc,%x\nd,%x\n", key, key))
	if err != nil {
		t.Fatal(err)
	}
	d := Drafting{Change: Register, Ledger: n.Store, NetworkID: n.ID, Now: today(n), Simulated: true,
		ForAll: map[string]string{"rate": "1000", "spacing": "2500", "certificate": "1", "from": "2026-03-01",
			"until": "2027-03-01"}}
	_, err = d.Draft(table)
	var faults FaultsError
	if !errors.As(err, &faults) || len(faults) != 1 || faults[0].Line != 3 ||
		!strings.Contains(faults[0].Reason, "line 2 has the same key") {
		t.Error(err)
	}
}

// A signer of a large batch sees the one statement that differs from the others.
func TestALargeBatchIsSummarised(t *testing.T) {
	messages := make([]proto.Message, maxListed+1)
	for i := range messages {
		messages[i] = suspension(fmt.Sprintf("m%04d", i))
	}
	messages[700].(*recordv1.MeterStatus).Action = recordv1.MeterAction_METER_ACTION_DECOMMISSION
	b := draft(t, messages...)
	text, err := b.Text(statement.BuiltIn, nil)
	if err != nil || strings.Count(text, "\n") > 30 {
		t.Fatalf("%d lines, %v", strings.Count(text, "\n"), err)
	}
	for _, want := range []string{"1001 statements", "decommission (in 1 of them)", "suspend (in 1000 of them)",
		"1001 different values", "and 991 more"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	for name, show := range map[string]func(statement.Schemas, *Known) (string, error){
		"a list": b.List, "a summary of fewer": b[1:].Summary,
	} {
		if text, err := show(statement.BuiltIn, nil); err != nil || !strings.Contains(text, "meter/m0700") {
			t.Errorf("%s omits a row (%v)", name, err)
		}
	}
}

func TestAListLooksUpEachModuleOnce(t *testing.T) {
	n := newOffice(t)
	lookups := 0
	_, err := draft(t, first(n, "c"), first(n, "d"), first(n, "e")).List(func(digest.Digest) (*approval.Schema, string) {
		lookups++
		return nil, ""
	}, nil)
	if err != nil || lookups != 1 {
		t.Errorf("%d lookups, %v", lookups, err)
	}
}

func TestADraftLeavesRoomForSignatures(t *testing.T) {
	lines := MaxFileBytes / (signatureBytes + 1)
	if _, err := Annotate(bytes.Repeat([]byte("\n"), lines), nil); err != nil {
		t.Error(err)
	}
	if _, err := Annotate(bytes.Repeat([]byte("\n"), lines+1), nil); err == nil {
		t.Error("a draft that cannot be read once it is signed was written")
	}
}
