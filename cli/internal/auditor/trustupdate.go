package auditor

import (
	"bytes"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

func newTrustUpdate(a *base.App) *cobra.Command {
	var t base.Target
	var f base.TrustFlags
	var configurations string
	c := a.Reading(&cobra.Command{
		Use:   "update",
		Short: "Extend a trust bundle with newer configurations",
		Long: `Reads all of the network's configurations from a replica or a file and verifies
them. Each must follow the previous one, be signed by a majority of the root
keys, and be certified by both the previous replicas and the new ones.

The command then writes the extended trust bundle and, beside it, a file named
"configurations". Distribute both files to all verifiers and publish the new
digest.

Exit code: 0 if the bundle was updated or is already current; 1 if the
configurations contradict the bundle; 2 if they are older than the bundle. With
1 or 2, nothing is written.`,
		Example: `  lacre trust update --network institute
  lacre trust update --server 127.0.0.1:7401 --spki HEX --trust trust --pin DIGEST
  lacre trust update --configurations configurations --trust trust`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			path, before, after, err := t.ExtendTrust(c.Context(), &f, configurations)
			if err != nil {
				return err
			}
			a.SayTrust(&f)
			return printTrustUpdate(a, path, before, after)
		},
	})
	t.Flags(c)
	f.Flags(c)
	c.Flags().StringVar(&configurations, "configurations", "",
		"read the \"configurations\" `file` of an earlier update instead of asking a replica")
	base.IgnoredWith(c, "configurations", "server", "spki", "as", "timeout")
	return c
}

func printTrustUpdate(a *base.App, path string, before, after *trust.Bundle) error {
	v := struct {
		Trust  string `json:"trust"`
		Before string `json:"digest_before"`
		Digest string `json:"digest"`
		Epochs int    `json:"epochs"`
		Added  int    `json:"epochs_added"`
	}{path, before.Digest().String(), after.Digest().String(), len(after.Epochs()), epochsAdded(before, after)}
	if v.Before == v.Digest {
		return a.Print(v, escape.Sprintf("nothing new: %s\ndigest   %s\n", plural.Count(v.Epochs, "epoch"), v.Digest))
	}
	return a.Print(v, escape.Sprintf("%s added, %d in all\nbefore   %s\ndigest   %s\n",
		plural.Count(v.Added, "epoch"), v.Epochs, v.Before, v.Digest))
}

// epochsAdded counts the new epochs of an extended bundle. A recovery's epoch replaces an open one that stayed empty.
func epochsAdded(before, after *trust.Bundle) int {
	kept := len(before.Epochs())
	if !bytes.Equal(after.Epochs()[kept-1].Policy.Text(), before.Newest().Policy.Text()) {
		kept--
	}
	return len(after.Epochs()) - kept
}
