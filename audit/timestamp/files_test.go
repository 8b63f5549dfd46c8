package timestamp

import (
	"encoding/binary"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"unicode/utf16"
)

func inUTF16(text string) string {
	return string(must(binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+text)))))
}

// outcome returns the effect of a file of authorities on a response.
func outcome(file string, response []byte) string {
	authorities, err := ParseAuthorities([]byte(file))
	if err != nil {
		return "refused"
	}
	_, _, _, err = authorities.Verify(data, response)
	if err == nil {
		return "trusted"
	}
	if strings.Contains(err.Error(), "trusted only until") {
		return "limited"
	}
	return "untrusted"
}

// The Python verifier's tests read the same cases.
func TestFilesOfAuthorities(t *testing.T) {
	var cases map[string][]string
	must(0, json.Unmarshal(must(os.ReadFile("testdata/files.json")), &cases))
	a := newAuthority(t)
	own := strings.TrimSpace(string(a.PEM()))
	other := strings.TrimSpace(string(newAuthority(t).PEM()))
	body := strings.TrimSpace(strings.Split(own, "-----")[2])
	expand := strings.NewReplacer("<own>", own, "<other>", other, "<body>", body)
	response := respond(a)
	for want, templates := range cases {
		for _, template := range templates {
			file := expand.Replace(template)
			for i, saved := range []string{file, "\ufeff" + strings.ReplaceAll(file, "\n", "\r\n"), inUTF16(file)} {
				if got := outcome(saved, response); got != want {
					t.Errorf("%+q in encoding %d is %s, want %s", template, i, got, want)
				}
			}
		}
	}
	const limit = "until 2001-01-01\r\n"
	for _, mixed := range []string{inUTF16("") + limit + inUTF16("\n"+own), inUTF16(limit) + own + inUTF16("\n"+own),
		other + "\n" + inUTF16(limit) + own, limit + string(a.Certificate.Raw), string(a.Certificate.Raw) + limit} {
		if got := outcome(mixed, response); got != "refused" {
			t.Errorf("%.60q is %s, want refused", mixed, got)
		}
	}
}

func TestNoSlipLiftsALimit(t *testing.T) {
	a := newAuthority(t)
	response := respond(a)
	const line = "until 2001-01-01\n"
	for i := range len(line) {
		for _, slip := range append(strings.Split("xL1 #:=-_/\"\t\n\r\x00\x1b\u00a0\u200b\u0456\u2028\ufeff", ""), "") {
			for _, changed := range []string{line[:i] + slip + line[i:], line[:i] + slip + line[i+1:]} {
				isOtherDate := slip == "1" && i > len("until")
				if !isOtherDate && outcome(changed+string(a.PEM()), response) == "trusted" {
					t.Errorf("%+q is ignored", changed)
				}
			}
		}
	}
}
