// Package readers_test gives large, dense and oversized files to the readers of users' files, under a cap on memory.
package readers_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/internal/connect/bookfile"
	"github.com/lacre-metrology/lacre/internal/intake/intervalfile"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/toolchain/lower"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/meter/conformance"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/nationaltable"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/operate/typetest"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/trustfile"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

type reader struct {
	name  string
	read  func(path string) error
	list  string        // the name of a list, if the file is JSON
	large func() string // returns a valid file of at least ten times the usual size; may be nil
}

func fromPath[T any](read func(string) (T, error)) func(string) error {
	return func(path string) error {
		_, err := read(path)
		return err
	}
}

// fromBytes is for a parser whose callers read the file with package userfile.
func fromBytes[T any](parse func([]byte) (T, error)) func(string) error {
	return func(path string) error {
		content, err := userfile.Read(path, userfile.MaxTextBytes)
		if err == nil {
			_, err = parse(content)
		}
		return err
	}
}

// numbered returns a function that makes a text of a header and n lines.
func numbered(header, format string, n int) func() string {
	return func() string {
		text := []byte(header)
		for i := range n {
			text = fmt.Appendf(text, format, i)
		}
		return string(text)
	}
}

func aYearOfIntervals() string {
	text := []byte("start,import,export,status\n")
	for at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC); at.Year() == 2026; at = at.Add(15 * time.Minute) {
		text = fmt.Appendf(text, "%s,%d,0,0\n", at.Format(time.RFC3339), at.YearDay())
	}
	return string(text)
}

func manySessions() string {
	session, err := os.ReadFile("../../../audit/charging/testdata/sessions/periodic.xml")
	if err != nil {
		panic(err)
	}
	return strings.Repeat(string(session), 100)
}

// sparse separates the first and the last of 50 columns.
var sparse = strings.Repeat(",", 49)

var readers = []reader{
	{name: "recording", large: func() string { return "a,b\n" + strings.Repeat("1.5,2.5\n-3.5,0.25\n", 50_000) },
		read: fromPath(func(path string) (*meter.Recording, error) {
			file, err := os.Open(path)
			if err != nil {
				return nil, err
			}
			defer file.Close()
			return meter.ReadRecording(file, meter.ImportOptions{})
		})},
	{name: "meters", large: numbered("meter,site,seal\n", "m-%06d,km 12,4711\n", 100_000),
		read: func(path string) error {
			_, _, err := batch.ReadTable(path, "")
			return err
		}},
	{name: "reference values", large: numbered("counter"+sparse+"reference\n", "%d"+sparse+"81.5\n", 99_000),
		read: fromBytes(func(b []byte) (*comparison.Table, error) { return comparison.ReadTable("table", b, "") })},
	{name: "intervals", large: aYearOfIntervals, read: fromBytes(func(b []byte) (*intervalfile.Table, error) {
		return intervalfile.Read(b, intervalfile.Options{Minutes: 15, Constant: 1000})
	})},
	{name: "owners", large: numbered("", "m-%06d,Town of A\n", 100_000), read: fromPath(account.ReadOwners)},
	{name: "tariffs", read: fromBytes(bills.ParseTariffs)},
	{name: "charging records", large: manySessions, read: fromBytes(charging.Read)},
	{name: "continued list", read: func(path string) error {
		file, err := measurements.Open(path, "m", false)
		if err != nil {
			return err
		}
		return file.Close()
	}},
	{name: "configuration", read: fromPath(func(path string) (string, error) {
		text, err := config.Read(path)
		if err != nil {
			return "", err
		}
		return serviceconfig.Detect(text)
	})},
	{name: "draft", list: "signatures", read: fromPath(statement.ReadDraft)},
	{name: "envelope", list: "signatures", read: fromPath(signedfile.ReadAny)},
	{name: "batch", list: "signatures", read: fromPath(batch.ReadSigned)},
	{name: "schema", list: "values", read: fromPath(typeapproval.ReadSchema)},
	{name: "national table", list: "bands", read: fromPath(nationaltable.Read)},
	{name: "type test", list: "criteria", read: fromBytes(typetest.ReadReport)},
	{name: "conformance", list: "samples", read: fromBytes(conformance.Parse)},
	{name: "enrolment", list: "chain", read: fromPath(enrolling.Read)},
	{name: "founding draft", list: "bodies", read: fromBytes(founding.ParseDraft)},
	{name: "network file", list: "nodes",
		read: fromPath(func(path string) (*founding.Book, error) { return founding.ReadBook(filepath.Dir(path)) })},
	{name: "trust bundle", read: fromPath(trustfile.Read)},
	{name: "history of configurations", read: fromPath(change.ReadHistory)},
	{name: "receipt", read: fromPath(receiptfile.Open)},
	{name: "case file", read: fromBytes(receiptcheck.OpenCase)},
	{name: "bill file", read: fromBytes(func(b []byte) (*billfile.Verified, error) {
		return billfile.Verify("bill", b, receiptcheck.Options{})
	})},
	{name: "proof of completeness", read: fromBytes(completeness.Parse)},
	{name: "authorities", read: fromBytes(timestamp.ParseAuthorities)},
	{name: "witness policy",
		read: fromBytes(func(b []byte) (*witness.Policy, error) { return witness.ParsePolicy(string(b)) })},
	{name: "module", read: fromBytes(profile.Check)},
	{name: "compiled module", read: fromBytes(lower.Module)},
}

// write returns the path of a new file. It has the only name that one of the readers requires.
func write(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), bookfile.Name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLargeFilesAreRead(t *testing.T) {
	testtier.Integration(t)
	for _, r := range readers {
		if r.large == nil {
			continue
		}
		t.Run(r.name, func(t *testing.T) { checkRead(t, []byte(r.large()), r.read) })
	}
}

// A dense file may be accepted or refused, but only at the cost that its size allows.
func TestDenseFilesCostWhatTheirSizeSuggests(t *testing.T) {
	testtier.Integration(t)
	dense := func(before, part, after string) []byte {
		const sizeBytes = 2 << 20
		return fmt.Append(nil, before, strings.Repeat(part, sizeBytes/len(part)), after)
	}
	for _, r := range readers {
		files := map[string][]byte{
			"lines":    dense("", "a\n", ""),
			"cells":    dense("", strings.Repeat(",", 899)+"1\n", ""),
			"one word": dense("", "a", ""),
			"keys":     dense("", "a: 1\n", ""),
		}
		if r.list != "" {
			files = map[string][]byte{
				"objects":  dense(`{"`+r.list+`":[`, "{},", "{}]}"),
				"numbers":  dense(`{"`+r.list+`":[`, "0,", "0]}"),
				"one name": dense(`{"`, "a", `":0}`),
			}
		}
		for name, content := range files {
			t.Run(r.name+"/"+name, func(t *testing.T) {
				path := write(t, content)
				testmemory.Run(t, len(content), func() error { return r.read(path) })
			})
		}
	}
}

func TestOversizedFilesAreRefusedUnread(t *testing.T) {
	path := write(t, bytes.Repeat([]byte("a"), 1<<20))
	if err := os.Truncate(path, 300<<20); err != nil { // most file systems store nothing for the rest
		t.Fatal(err)
	}
	namesALimit := regexp.MustCompile(`the limit is|has more than \d+ bytes`)
	for _, r := range readers {
		t.Run(r.name, func(t *testing.T) {
			err := testmemory.Run(t, 0, func() error { return r.read(path) })
			if err == nil || !namesALimit.MatchString(err.Error()) {
				t.Errorf("got %v, want a limit", err)
			}
		})
	}
}
