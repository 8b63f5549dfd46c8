package account

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

// saved writes a file as a program would save it.
func saved(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Whatever form a list of owners is saved in, every meter has the same owner.
func TestOwnersAsPeopleSaveThem(t *testing.T) {
	want := map[string]string{"my-meter": "Town of A", "m2": "São Paulo, centre"}
	for name, text := range map[string]string{
		"plain":                  "my-meter,Town of A\nm2,\"São Paulo, centre\"\n",
		"byte-order mark":        "\uFEFFmy-meter,Town of A\nm2,\"São Paulo, centre\"\n",
		"Windows":                "my-meter,Town of A\r\nm2,\"São Paulo, centre\"\r\n",
		"old Mac":                "my-meter,Town of A\rm2,\"São Paulo, centre\"",
		"semicolons":             "my-meter;Town of A\nm2;São Paulo, centre\n",
		"tabs, UTF-16":           string(userfiletest.UTF16("my-meter\tTown of A\r\nm2\t\"São Paulo, centre\"\r\n")),
		"the separator said":     "sep=;\nmy-meter;Town of A\nm2;São Paulo, centre\n",
		"a header":               "METER,OWNER\nmy-meter,Town of A\nm2,\"São Paulo, centre\"\n",
		"a header, other order":  "no.;Owner;Meter ID;since\n1;Town of A;my-meter;2024\n2;São Paulo, centre;m2;\n",
		"titles":                 "Meters of 2026,,\n# exported,,\nMeter,Owner,\nmy-meter,Town of A,\nm2,\"São Paulo, centre\",\n",
		"accents apart":          "my-meter;Town\u00a0of  A\nm2;Sa\u0303o Paulo, centre\n",
		"spaces around":          " my-meter , Town of A \nm2, \"São Paulo, centre\"\n",
		"empty rows and columns": "\nmy-meter,Town of A,,\n,,,\nm2,\"São Paulo, centre\",,\n,,,\n",
		"a line twice":           "my-meter,Town of A\nm2,\"São Paulo, centre\"\nmy-meter,Town of A\n",
	} {
		if got, err := ReadOwners(saved(t, text)); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	if got, err := ReadOwners(saved(t, "")); err != nil || len(got) != 0 {
		t.Errorf("an empty list: %q, %v", got, err)
	}
}

func TestOwnersThatAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"a\n":                                   `line 1: "a" is missing the meter or its owner; want lines of METER,OWNER`,
		"a,\n":                                  "line 1: \"a\" is missing the meter or its owner",
		"a,b\n,c\n":                             "line 2: \",c\" is missing the meter or its owner",
		"a,b,c\n":                               `line 1, column 3: "c" is one cell too many`,
		"a,b\na,c\n":                            `line 2: meter a belongs to "c" here, but to "b" in line 1`,
		"\"a,b\n":                               "line 1: a quotation mark opens",
		"a,b\nc;d\n":                            "line 2: ';' comes first here, and ',' in line 1",
		"Lane 1,b\n":                            `line 1, column 1: "Lane 1" is not`,
		"#N/A,b\n":                              `line 1, column 1: "#N/A" is not`,
		"a,#N/A\n":                              `line 1, column 2: "#N/A" is a spreadsheet error`,
		"a,S\xe3o Paulo\n":                      "line 1: the text is not in UTF-8",
		"a;2,02612E+17\n":                       `line 1, column 2: "2,02612E+17" has lost digits`,
		"PK\x03\x04xl/workbook":                 "Excel workbook",
		string(userfiletest.UTF16("a,b\n"))[2:]: "UTF-16 without a byte-order mark",
		strings.Repeat("a", 1<<17):              "line 1: it has more than 65536 bytes",
	} {
		if got, err := ReadOwners(saved(t, text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %q, %v; want %s", text, got, err, want)
		}
	}
}
