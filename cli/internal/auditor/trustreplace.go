package auditor

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/settings/lastsync"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// stateFile is the name under which services save their verified state, unless they are configured otherwise.
const stateFile = "ledger.state"

// replacedTrust is the output of "trust replace".
type replacedTrust struct {
	Digest   string   `json:"digest"`
	Replaced []string `json:"replaced"` // trust bundles
	Supplied []string `json:"supplied"` // copies for services
}

func newTrustReplace(a *base.App) *cobra.Command {
	var f base.TrustFlags
	c := a.Reading(&cobra.Command{
		Use:   "replace DIR FILE",
		Short: "Accept a recovery that dropped a configuration",
		Long: `Replaces the trust bundle in DIR with FILE, and lets the services in DIR give up
the configurations that FILE lacks. DIR is a network directory, or the directory
of one service. The old bundles are kept as "trust.dropped-DIGEST".

Root keys that were replaced can sign a recovery that drops their replacement,
and no program can tell it from a genuine one. Get the digest for --pin from the
organisations that signed the recovery, never from a replica. For any other
change of the network, use "lacre trust update".

Gateways, endorsers, approval services and web sites continue by themselves.
Restart a feeder or a mirror.`,
		Example: `  lacre trust replace /var/lib/lacre new-trust --pin DIGEST`,
		Args:    base.Exactly(2),
		RunE: func(_ *cobra.Command, args []string) error {
			if f.Pin == "" {
				return base.Usage("give --pin DIGEST, with the digest that the signers of the recovery published")
			}
			f.File = args[1]
			bundle, err := f.Read(nil)
			if err != nil {
				return err
			}
			result, err := replaceTrust(args[0], bundle)
			if err != nil {
				return err
			}
			if slices.Contains(result.Replaced, filepath.Join(args[0], founding.TrustFile)) {
				if err := lastsync.MarkDropped(args[0]); err != nil {
					return err
				}
			}
			return a.Print(result, escape.Fields(result).String())
		},
	})
	base.DigestVar(c.Flags(), &f.Pin, "pin", "digest of the new trust bundle, in hexadecimal (required)")
	return c
}

// String formats the result for display.
func (r *replacedTrust) String() string {
	var text strings.Builder
	for _, path := range r.Replaced {
		text.WriteString("replaced " + path + "\n")
	}
	for _, path := range r.Supplied {
		text.WriteString("supplied " + path + "\n")
	}
	text.WriteString("digest   " + r.Digest + "\n")
	return text.String()
}

// replaceTrust gives a bundle to dir and to the services in it. It can be repeated after an interruption.
func replaceTrust(dir string, bundle *trust.Bundle) (*replacedTrust, error) {
	nodes, err := os.ReadDir(founding.NodeDir(dir, ""))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	homes := []string{dir, filepath.Join(dir, "feeder"), filepath.Join(dir, "mirror")}
	for _, node := range nodes {
		if !node.Type().IsRegular() {
			homes = append(homes, founding.NodeDir(dir, node.Name()))
		}
	}

	result := &replacedTrust{Digest: bundle.Digest().String(), Replaced: []string{}, Supplied: []string{}}
	found := false
	for _, home := range homes {
		// The bundle comes first, because a service reads it again as soon as it has used the supplied copy.
		path := filepath.Join(home, founding.TrustFile)
		replaced, err := replaceBundle(path, bundle)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		found = found || err == nil
		if replaced {
			result.Replaced = append(result.Replaced, path)
		}

		state := filepath.Join(home, stateFile)
		if _, err := os.Stat(state); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := durable.WriteFile(follower.SuppliedTrust(state), bundle.Bytes(), 0o644); err != nil {
			return nil, err
		}
		found = true
		result.Supplied = append(result.Supplied, follower.SuppliedTrust(state))
	}
	if !found {
		return nil, fmt.Errorf("%s has neither a trust bundle nor a service's %s: give a network directory", dir, stateFile)
	}
	return result, nil
}

// replaceBundle replaces the trust bundle at path, unless it already extends the new one. It keeps the old bundle, and
// the configurations beside it, under other names.
func replaceBundle(path string, bundle *trust.Bundle) (replaced bool, err error) {
	old, err := change.ReadTrust(path)
	if err != nil {
		return false, err
	}
	if old.Origin() != bundle.Origin() {
		return false, fmt.Errorf("%s is for %s, but the new trust bundle is for %s", path, old.Origin(), bundle.Origin())
	}
	if extends(old, bundle) {
		return false, nil
	}

	suffix := droppedSuffix(old)
	if err := durable.CreateFile(path+suffix, old.Bytes(), 0o644); err != nil && !errors.Is(err, fs.ErrExist) {
		return false, err
	}
	history := filepath.Join(filepath.Dir(path), change.HistoryFile)
	if err := os.Rename(history, history+suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	return true, durable.WriteFile(path, bundle.Bytes(), 0o644)
}

func droppedSuffix(old *trust.Bundle) string { return fmt.Sprintf(".dropped-%.16s", old.Digest()) }

// extends reports whether later begins with the epochs of earlier.
func extends(later, earlier *trust.Bundle) bool {
	want := earlier.Epochs()
	if len(later.Epochs()) < len(want) {
		return false
	}
	return slices.EqualFunc(later.Epochs()[:len(want)], want, func(got, want trust.Epoch) bool {
		return (want.LastSize == 0 || got.LastSize == want.LastSize) && bytes.Equal(got.Policy.Text(), want.Policy.Text())
	})
}
