package command

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/operator"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/daemon"
)

const operatingPage = "../../../docs/reference/ports.md"

// section is the text of a page's section, without its heading.
func section(t *testing.T, page, heading string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, ok := strings.Cut(string(text), "\n## "+heading+"\n")
	if !ok {
		t.Fatalf("%s has no section %q", page, heading)
	}
	body, _, _ := strings.Cut(rest, "\n## ")
	return body
}

// The page has a row for each port, in order, and no other; so has the command.
func TestPortsPage(t *testing.T) {
	var want []string
	for _, p := range operator.Ports() {
		want = append(want, fmt.Sprintf("| %s | %d | %#q | %s | %s |", p.Service, p.Number, p.Key, p.Protocol, p.Reach))
		if help := operator.NewPorts().Long; !regexp.MustCompile(fmt.Sprintf(`(?m)^  %s +%d +%s +%s +%s$`, p.Service,
			p.Number, p.Key,
			p.Protocol, p.Reach)).MatchString(help) {
			t.Errorf("lacre ports lacks %+v:\n%s", p, help)
		}
	}
	if got := rows(section(t, operatingPage, "Ports")); !slices.Equal(got, want) {
		t.Errorf("the page has the rows\n%s\nthe code has\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestPortsOfTheUnitsAreListed(t *testing.T) {
	units, err := filepath.Glob("../../../deploy/systemd/*.*")
	if err != nil {
		t.Fatal(err)
	}
	loopback := regexp.MustCompile(`(?:127\.0\.0\.1|localhost|\[::1\]):(\d+)`)
	found := 0
	for _, unit := range units {
		text, err := os.ReadFile(unit)
		if err != nil {
			t.Fatal(err)
		}
		for _, address := range loopback.FindAllStringSubmatch(string(text), -1) {
			found++
			listed := func(p serviceconfig.Port) bool { return strconv.Itoa(p.Number) == address[1] }
			if !slices.ContainsFunc(operator.Ports(), listed) {
				t.Errorf("%s uses %s, which lacre ports does not list", unit, address[0])
			}
		}
	}
	if found == 0 {
		t.Error("no unit has a loopback address")
	}
}

// The page has a row for each kind of value, as the command explains it.
func TestNotationPage(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/notation.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range notation.Forms {
		row := "| " + f.Kind + " | " + f.Means + " | `" + strings.Join(f.Examples, "`, `") + "` |\n"
		if !strings.Contains(string(page), row) {
			t.Errorf("the page lacks the row\n%s", row)
		}
	}
}

// The page lists the exit codes that the code has, and no other.
func TestExitCodesPage(t *testing.T) {
	var services []int
	for _, e := range daemon.ExitCodes {
		services = append(services, e.Code)
	}
	for heading, codes := range map[string][]int{
		"Exit codes of the services": services,
		"Exit codes of `lacre`": {base.ExitOK, base.ExitRefuted, base.ExitUndecidable, base.ExitFailed, base.ExitDataLoss,
			base.ExitUndelivered, base.ExitUsage, base.ExitInterrupted},
	} {
		var got, want []string
		for _, row := range rows(section(t, operatingPage, heading)) {
			got = append(got, strings.TrimSpace(strings.Split(row, "|")[1]))
		}
		for _, code := range codes {
			want = append(want, fmt.Sprint(code))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the page has %v, the code %v", heading, got, want)
		}
	}
}

// rows are a table's rows, without its head.
func rows(text string) []string {
	var list []string
	for _, line := range strings.Split(text, "\n") {
		if strings.HasPrefix(line, "| ") {
			list = append(list, line)
		}
	}
	return list[min(1, len(list)):]
}
