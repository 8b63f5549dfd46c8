// Package onefile builds the measurement-checking page as a single HTML file that embeds the verifier and a trust
// bundle. The file works offline, from disk.
//
// Source: Content Security Policy Level 3, for the hashes of scripts and styles.
//
// Invariants:
//   - The scripts are byte for byte those of the served page.
//   - The file cannot contact any host, because its own policy allows none.
package onefile

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/lacre-metrology/lacre/services/public/page"
	"github.com/lacre-metrology/lacre/services/public/pages"
)

const folder = "check"

var (
	style  = regexp.MustCompile(`<link rel="stylesheet" href="([^"]+)">\n`)
	script = regexp.MustCompile(`<script defer src="([^"]+)"></script>\n`)
)

// The programs of package page that the served check page loads on demand.
const (
	Charging = "charging.wasm.gz" // checks charging records and time stamps
	Bill     = "bill.wasm.gz"     // checks bill files
)

// WithProgram returns verifier if it has the named program, and otherwise the built-in files.
func WithProgram(verifier fs.FS, name string) fs.FS {
	if _, err := fs.Stat(verifier, name); err != nil {
		return page.Files
	}
	return verifier
}

// Check builds the HTML file. The given file system contains the files of package page.
func Check(verifier fs.FS, trust []byte) ([]byte, error) {
	var failure error
	read := func(files fs.FS, name string) []byte {
		content, err := fs.ReadFile(files, name)
		if err != nil && failure == nil {
			failure = err
		}
		return content
	}
	html := string(read(pages.Files, folder+"/index.html"))
	var styles, scripts bytes.Buffer
	for _, found := range style.FindAllStringSubmatch(html, -1) {
		styles.Write(read(pages.Files, path.Join(folder, found[1])))
	}
	for _, found := range script.FindAllStringSubmatch(html, -1) {
		// Each script declares only what belongs to its own file.
		scripts.Write(read(pages.Files, path.Join(folder, found[1])))
		scripts.WriteString(";\n")
	}
	worker := append(read(verifier, page.Glue), append([]byte("\n;\n"), read(pages.Files, folder+"/worker.js")...)...)
	program := read(verifier, page.Program)
	stamps := read(WithProgram(verifier, Charging), Charging)
	bills := read(WithProgram(verifier, Bill), Bill)
	if failure != nil {
		return nil, fmt.Errorf("single-file page: %w", failure)
	}
	if bytes.Contains(scripts.Bytes(), []byte("</script")) || bytes.Contains(styles.Bytes(), []byte("</style")) {
		return nil, fmt.Errorf("single-file page: a script or style contains its own closing tag")
	}
	html = script.ReplaceAllString(style.ReplaceAllString(html, ""), "")
	policy := fmt.Sprintf("default-src 'none'; script-src '%s' 'wasm-unsafe-eval'; style-src '%s'; img-src data:; worker-src blob:",
		hash(scripts.Bytes()), hash(styles.Bytes()))
	head := `<meta http-equiv="Content-Security-Policy" content="` + policy + "\">\n<style>" + styles.String() + "</style>\n"
	for _, data := range []struct {
		id      string
		content []byte
	}{{"verifier", program}, {"stamps", stamps}, {"bills", bills}, {"worker", worker}, {"trust", trust}} {
		head += `<script type="text/plain" id="` + data.id + `">` + base64.StdEncoding.EncodeToString(data.content) + "</script>\n"
	}
	html = strings.Replace(html, "</head>", head+"</head>", 1)
	return []byte(strings.Replace(html, "</body>", "<script>"+scripts.String()+"</script></body>", 1)), nil
}

func hash(content []byte) string {
	sum := sha256.Sum256(content)
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}
