package evidencecmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/evidence"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/view"
)

func newEvidenceShow(a *base.App) *cobra.Command {
	var p pieceFlags
	c := a.Reading(&cobra.Command{
		Use:   "show DIGEST --meter METER",
		Short: "Describe a piece of evidence without reading it",
		Long: `Shows a piece of evidence's full digest, its measurement, and whether the
gateway has it. A unique prefix of DIGEST is enough. Nothing is downloaded, so
the ledger records no access; "lacre evidence get" reads the content.

With --json, it prints the matching entries of "lacre evidence list".

Exit code: 0 if the piece is kept or erased; 1 if it is absent.`,
		Example: `  lacre evidence show 9f86d081 --meter my-meter`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if p.meter == "" {
				return base.Usage("--meter is missing: give the meter that recorded the evidence")
			}
			id, err := p.piece(c.Context(), args[0])
			if err != nil {
				return err
			}
			list, unknown, err := namedEvidence(c.Context(), &p.Target, p.meter)
			if err != nil {
				return err
			}
			list = slices.DeleteFunc(list, func(e evidence.Piece) bool { return e.Digest != id })
			if len(list) == 0 {
				return fmt.Errorf("no measurement of meter %s names evidence %s", p.meter, id)
			}
			if err := addStatus(c.Context(), a, &p.Target, p.meter, list); err != nil {
				return err
			}
			if unknown {
				a.Say(objectionsUnknown)
			}
			return a.Conclude(list, formatPieces(p.meter, list), base.RefutedIf(evidence.Absent(list) > 0))
		},
	})
	p.Flags(c)
	p.StaleFlag(c, view.DefaultLimit)
	p.meterFlag(c)
	return c
}

// formatPieces describes a piece of evidence once for each measurement that names it.
func formatPieces(meter string, list []evidence.Piece) string {
	var b strings.Builder
	for _, e := range list {
		escape.Fprintf(&b, "status    %s\n", e.Standing)
		escape.Fprintf(&b, "evidence  %s\n", e.Digest)
		escape.Fprintf(&b, "content   %s, %s encrypted\n", e.MediaType, plural.Count(e.Size, "byte"))
		escape.Fprintf(&b, "meter     %s, counter %d\n", meter, e.Counter)
		writeObjections(&b, e)
	}
	return b.String()
}
