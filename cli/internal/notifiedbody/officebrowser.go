package notifiedbody

import (
	"cmp"
	"context"
	"errors"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

// openInBrowser writes a page that redirects to link into a new private directory, and opens that page in the browser.
// The link itself must not be a command-line argument, because other users can read the arguments of every process.
// The caller removes dir, even after an error.
//
// On Linux, the directory is a visible one in the home directory if possible. A browser from Snap or Flatpak has a
// private /tmp, and one from Snap cannot read hidden folders.
func openInBrowser(ctx context.Context, link string) (dir string, err error) {
	if home, homeErr := os.UserHomeDir(); homeErr == nil && runtime.GOOS == "linux" {
		dir, err = os.MkdirTemp(home, "lacre-office-")
	}
	if dir == "" {
		dir, err = os.MkdirTemp("", "lacre-office-")
	}
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "open.html")
	page := `<!doctype html><title>Lacre</title><meta http-equiv="refresh" content="0; url=` +
		html.EscapeString(link) + `">`
	if err := os.WriteFile(file, []byte(page), 0o600); err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	opener := cmp.Or(map[string]string{"darwin": "open", "windows": "explorer"}[runtime.GOOS], "xdg-open")
	command := exec.CommandContext(context.WithoutCancel(ctx), opener, file) //nolint:gosec // a fixed program.
	if err := command.Start(); err != nil {
		return dir, err
	}
	go command.Wait() //nolint:errcheck // the link is printed too.
	return dir, nil
}
