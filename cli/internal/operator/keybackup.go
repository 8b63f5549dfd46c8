package operator

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/keysafe"
)

// NewKeyBackup returns the command "lacre key backup".
func NewKeyBackup(a *base.App) *cobra.Command {
	var media []string
	var passphraseFile string
	var remove bool
	c := a.Reading(&cobra.Command{
		Use:   "backup DIR",
		Short: "Copy an organisation's root key to USB sticks, and remove it from the machine",
		Long: `Copies the keys that no node needs (DIR/keys and DIR/ca) to each --out
directory, with the public files needed to set up a new machine. Every copy is
encrypted, even if the original is not, and is then read back, decrypted and
compared. A second run checks the existing copies; unplug the sticks in between
so that it reads from the media rather than a cache.

--remove deletes the keys from DIR once two copies exist on separate file
systems, none of them in memory (tmpfs or ramfs). You can sign with a copy
directly: --key /media/a/keys/institute.pem.`,
		Example: `  lacre key backup /var/lib/lacre --out /media/a --out /media/b
  lacre key backup /var/lib/lacre --out /media/a --out /media/b --remove`,
		Args: base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(media) == 0 {
				return base.Usage("give --out DIR, where a USB stick is mounted")
			}
			list, err := keysafe.Copy(args[0], media, keysafe.Passphrases{
				Of: a.Passphrases(passphraseFile),
				New: func() (string, error) {
					return a.NewPassphrase("the copies, which are encrypted", passphraseFile)
				},
			}, remove)
			if len(list) == 0 {
				return err
			}
			var b strings.Builder
			for _, k := range list {
				escape.Fprintf(&b, "%s\n", k.Key)
				for _, path := range k.Copies {
					escape.Fprintf(&b, "  %s  encrypted and verified\n", path)
				}
				if k.Removed {
					escape.Fprintf(&b, "  removed from %s\n", args[0])
				}
				if k.Plain {
					a.Say("%s was not encrypted in %s: a deleted file may be recoverable, so replace the key before you dispose of "+
						"the disk", k.Key, args[0])
				}
			}
			warnOfMissingKeys(a, media)
			return errors.Join(a.Print(list, b.String()), err)
		},
	})
	c.Flags().StringArrayVarP(&media, "out", "o", nil, "`directory` for the copies, on a separate medium (repeat)")
	base.PassphraseVar(c.Flags(), &passphraseFile)
	c.Flags().BoolVar(&remove, "remove", false, "delete the keys from DIR once they are on two media")
	return c
}

// warnOfMissingKeys warns of each medium that is not enough to set up a new machine.
func warnOfMissingKeys(a *base.App, media []string) {
	for _, medium := range media {
		for _, member := range userdir.Glob(medium, "*.member") {
			for _, key := range []struct{ dir, lacks string }{
				{"keys", "root key, so it cannot sign; unless that key is in a token,"},
				{"ca", "CA key, which \"lacre node new\" needs; replace the CA with \"lacre certificate new-ca\", or"},
			} {
				name := filepath.Join(key.dir, strings.TrimSuffix(member, ".member")+".pem")
				if _, err := os.Stat(filepath.Join(medium, name)); err != nil {
					a.Say(warn.Key+"%s has no %s copy %s to it from an earlier medium", medium, key.lacks, name)
				}
			}
		}
	}
}
