package main

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
)

// wantFault fails the test unless faults contains want, or both are empty.
func wantFault(t *testing.T, faults, want string) {
	t.Helper()
	if (want == "") != (faults == "") || !strings.Contains(faults, want) {
		t.Errorf("faults %q, want %q", faults, want)
	}
}

func TestSite(t *testing.T) {
	cases := map[string]struct{ page, style, want string }{
		"good": {page: `<a class="x" href="../index.html#caf%C3%A9">a</a> <a href="#">b</a> <img src="../a.svg">` +
			`<link href="../a.css?v=1"> <a href="https://example.org/">c</a> &lt;img src="lost.png"&gt;` +
			`<a href="` + repositoryURL + `CONTRIBUTING.md#tests">d</a>`, style: `a {background: url("data:,")}`},
		"lost page":       {page: `<a href="lost.html">`, want: "lost.html, which is not in its folder"},
		"lost fragment":   {page: `<a href="../index.html#tea">`, want: "no such fragment"},
		"lost picture":    {page: `<img alt="a" src="a.svg">`, want: "a.svg, which is not in its folder"},
		"from the root":   {page: `<a href="/../index.html">`, want: "not in its folder"},
		"above the site":  {page: `<a href="../../CONTRIBUTING.md">`, want: "not in its folder"},
		"lost source":     {page: `<a href="` + repositoryURL + `lost.go">`, want: "not in the repository"},
		"foreign script":  {page: `<script src="//example.org/a.js">`, want: "from elsewhere"},
		"foreign picture": {page: `<img src="` + repositoryURL + `CONTRIBUTING.md">`, want: "from elsewhere"},
		"system's style":  {style: `@import "/javascript/a.css";`, want: "not in its folder"},
		"foreign font":    {style: `@font-face {src: url(https://example.org/a.woff)}`, want: "from elsewhere"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			files := map[string]string{
				"CONTRIBUTING.md":     "## Tests\n",
				"site/index.html":     `<section id="café">`,
				"site/a.svg":          "<svg/>",
				"site/a.css":          c.style,
				"site/docs/page.html": c.page,
			}
			wantFault(t, inRepository(t, files, func() []error { return checkSite("site") }), c.want)
		})
	}
}

func TestAnEmptySiteFails(t *testing.T) {
	files := map[string]string{"site/a.css": ""}
	wantFault(t, inRepository(t, files, func() []error { return checkSite("site") }), "no index.html")
}

func TestDiagrams(t *testing.T) {
	const source = "digraph {a -> b}\n"
	picture := fmt.Sprintf("<svg/><!-- %x -->", sha256.Sum256([]byte(source)))
	for edit, want := range map[string]string{"": "", "// edited\n": "run make diagrams"} {
		files := map[string]string{"a.dot": source + edit, "a.svg": picture}
		wantFault(t, inRepository(t, files, func() []error { return checkDiagrams([]string{"a.dot", "a.svg"}) }), want)
	}
}

func TestPathsAreBounded(t *testing.T) {
	const index = "# Index\n\n## One\n\n1. [A](a.md): first\n2. [B](b.md)\n\n- [Further](a.md)\n" +
		"\n## Two\n\n1. [A](a.md)\n"
	half := strings.Repeat("word ", maxPathWords/2)
	for extra, want := range map[string]string{"": "", "more": `"One" in docs/README.md has 6001 words`} {
		files := map[string]string{indexPage: index, "docs/a.md": half, "docs/b.md": half + extra}
		wantFault(t, inRepository(t, files, func() []error { return checkPaths(indexPage) }), want)
	}
}
