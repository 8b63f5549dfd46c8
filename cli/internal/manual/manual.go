// Package manual converts a program's --help output to a manual page, or to Markdown.
//
// Source: man(7); groff_char(7) for the characters that roff would change.
package manual

import (
	"fmt"
	"regexp"
	"strings"
)

// Page returns the manual page of a program or command. section is 1 for commands and 8 for services. help is the help
// text: a description, followed by sections whose headings end in a colon, starting with "Usage:". Line breaks are
// preserved.
func Page(name string, section int, version, summary, help string) string {
	var b strings.Builder
	fmt.Fprintf(&b, ".TH %s %d \"\" \"lacre %s\"\n", escape(strings.ToUpper(name)), section, escape(version))
	fmt.Fprintf(&b, ".SH NAME\n%s \\- %s\n", escape(name), escape(summary))
	description, rest, _ := strings.Cut("\n"+help, "\nUsage:\n")
	usage, parts := rest, ""
	if at := heading.FindStringIndex(rest); at != nil {
		usage, parts = rest[:at[0]], rest[at[0]:]
	}
	b.WriteString(part("SYNOPSIS", usage) + part("DESCRIPTION", description))
	headings := heading.FindAllStringIndex(parts, -1)
	for i, at := range headings {
		end := len(parts)
		if i+1 < len(headings) {
			end = headings[i+1][0]
		}
		title := strings.TrimSuffix(strings.TrimSpace(parts[at[0]:at[1]]), ":")
		b.WriteString(part(strings.ToUpper(title), parts[at[1]:end]))
	}
	return b.String()
}

var heading = regexp.MustCompile(`(?m)^[A-Z].*:\n`)

// part returns a section of a page, or nothing if text is empty.
func part(title, text string) string {
	text = strings.Trim(text, "\n")
	if text == "" {
		return ""
	}
	lines := strings.Split(escape(text), "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") {
			lines[i] = `\&` + line // otherwise roff would read it as a request
		}
	}
	return fmt.Sprintf(".SH %s\n.nf\n%s\n.fi\n", escape(title), strings.Join(lines, "\n"))
}

var escapes = strings.NewReplacer(`\`, `\e`, `-`, `\-`, `'`, `\(aq`, "`", `\(ga`, `^`, `\(ha`, `~`, `\(ti`)

// escape keeps roff from changing characters, so that flags can be copied from a page.
func escape(text string) string { return escapes.Replace(text) }
