package standing

import (
	"io"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// wantStrict runs a command with --strict, and checks its exit code and a part of its standard error.
func (s *served) wantStrict(line string, wantCode int, wantText string) {
	s.TB.Helper()
	line = strings.ReplaceAll(line, "@", s.dir) + " --strict --trust " + s.path("trust")
	line += s.moduleFlag(line)
	words := append(strings.Fields(line), "--server", s.endpoint.Address, "--spki", s.endpoint.SPKI)
	var said strings.Builder
	code := command.Main(withAnyAge(words), strings.NewReader(""), io.Discard, &said)
	if code != wantCode || !strings.Contains(said.String(), wantText) {
		s.TB.Errorf("lacre %s: exit code %d, want %d and %q in:\n%s", line, code, wantCode, wantText, &said)
	}
}

// The caller may not read the samples in another meter's event, so that event could be about any meter.
func TestS3_StrictNeedsProvenEquivocations(t *testing.T) {
	testtier.Integration(t)
	s, cloned := cloneable(t, "speed")
	s.pass(s.register("m-2", "km 8", always), 2)
	s.pass(cloned, 2)
	image := cloned.image()
	s.pass(cloned, 2)
	s.lacre("bundle get m-2 1 --out @/bundle")
	next := proto.CloneOf(s.Config)
	next.Header = s.Header(record.SubjectNetwork)
	next.Visibility = []*recordv1.Visibility{{Instrument: "interval", Audience: recordv1.Audience_AUDIENCE_CONCERNED}}
	s.collide(image)
	s.accept(s.Sign(next, root()))

	for _, line := range []string{
		"receipt verify @/bundle --today",
		"meter measurements m-2",
		"meter measurements m-2 --csv --out @/rows.csv",
		"meter measurements m-2 --csv --out @/rows.csv", // without a new row
	} {
		s.wantStrict(line, base.ExitUndecidable, "one replica's word")
	}
}

func TestS3_StrictIsUnknownBelowRecordVersion5(t *testing.T) {
	testtier.Integration(t)
	prepare(t)
	s := serve(t, "speed", 4)
	s.pass(s.enrol(statement{meter: "m-1", site: "km 7", valid: always, table: noTable}), 2)
	for _, line := range []string{
		"notice m-1 1 --url https://radar.example --out @/notices",
		"affected --meter m-1 --csv --out @/rows.csv",
		"affected --meter m-1 --csv --out @/rows.csv", // without a new row
	} {
		s.wantStrict(line, base.ExitUndecidable, "one replica's word")
	}
}

func TestS3_StrictStatesThatFilesShowNoEquivocation(t *testing.T) {
	testtier.Integration(t)
	s, m := cloneable(t, "speed")
	s.pass(m, 2)
	image := m.image()
	s.pass(m, 2)
	s.collide(image)
	s.lacre("bundle get m-1 2 --out @/bundle")

	s.wantStrict("receipt verify @/bundle", base.ExitOK, "unless the meter's key signed a counter twice")
	s.wantStrict("receipt verify @/bundle --today", base.ExitRefuted, "not usable")
}
