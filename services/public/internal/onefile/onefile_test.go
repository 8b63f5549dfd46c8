package onefile

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"regexp"
	"testing"
	"testing/fstest"

	"github.com/lacre-metrology/lacre/services/public/page"
)

func TestFileHoldsEverythingAndAsksNobody(t *testing.T) {
	program, certifiers := []byte("program </script>"), []byte("trust <b>bundle</b>")
	files := fstest.MapFS{page.Program: {Data: program}, page.Glue: {Data: []byte("glue")},
		Charging: {Data: []byte("second")}, Bill: {Data: []byte("third")}}
	html, err := Check(files, certifiers)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := Check(files, certifiers); err != nil || !bytes.Equal(html, again) {
		t.Errorf("the same release gives two files, whose digests differ: %v", err)
	}
	for id, want := range map[string][]byte{
		"verifier": program, "stamps": []byte("second"), "bills": []byte("third"), "trust": certifiers,
	} {
		found := regexp.MustCompile(`<script type="text/plain" id="` + id + `">([^<]*)</script>`).FindSubmatch(html)
		if found == nil {
			t.Errorf("%s is not in the file", id)
			continue
		}
		if got, err := base64.StdEncoding.DecodeString(string(found[1])); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is %q: %v", id, got, err)
		}
	}
	if found := regexp.MustCompile(`(?:src|href)="(?:[^d]|d[^a])[^"]*"`).Find(html); found != nil {
		t.Errorf("the file needs another one: %s", found)
	}
	for directive, element := range map[string]string{"script-src": "script", "style-src": "style"} {
		content := regexp.MustCompile(`(?s)<` + element + `>(.*?)</` + element + `>`).FindSubmatch(html)
		if content == nil {
			t.Fatalf("no %s in the file", element)
		}
		sum := sha256.Sum256(content[1])
		if allowed := directive + " 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"; !bytes.Contains(html, []byte(allowed)) {
			t.Errorf("the policy forbids the file's own %s: no %s", element, allowed)
		}
	}
}

func TestFileNeedsTheVerifier(t *testing.T) {
	if _, err := Check(fstest.MapFS{page.Glue: {Data: []byte("glue")}}, nil); err == nil {
		t.Error("a page without its program was made")
	}
}
