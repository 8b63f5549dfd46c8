package tests

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lacre-metrology/lacre/internal/testing/oldfounding"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// signScript signs a file offline with the named keys of the directory net/keys. Other arguments are flags.
const signScript = `file=$1; shift
for arg; do
	shift
	case $arg in
	-*) set -- "$@" "$arg" ;;
	roots) set -- "$@" --key=net/keys/authority.pem --key=net/keys/institute.pem --key=net/keys/operator.pem ;;
	*) set -- "$@" "--key=net/keys/$arg.pem" ;;
	esac
done
exec lacre statement sign "$file" "$@" --network net --digest "$(lacre statement show "$file" --digest 2>/dev/null)"
`

// TestBodies runs the scripts about several notified bodies. They have sign.sh, and two more commands:
//
//	found5 DIR  found a development network at record version 5
//	fleet FILE  write a table with more meters than one request lists
func TestBodies(t *testing.T) {
	testtier.Integration(t)
	testshort.StartsProcesses(t)
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Dir: "testdata/bodies", RequireExplicitExec: true, RequireUniqueNames: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("REPOSITORY", repository)
			env.Setenv("TABLE", filepath.Join(repository, "examples", "tables", "br.json"))
			env.Setenv("AT", "--network=net")
			env.Setenv("XDG_CACHE_HOME", filepath.Join(env.WorkDir, ".cache"))
			env.Setenv("GOGC", gcPercent)
			env.Values[running] = &process{}
			return os.WriteFile(filepath.Join(env.WorkDir, "sign.sh"), []byte(signScript), 0o600)
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits": exits, "start": start, "halt": halt, "moment": moment, "capture": capture, "replace": replace,
			"found5": func(ts *testscript.TestScript, _ bool, args []string) {
				oldfounding.Allow()
				_, err := devnet.CreateAmended(ts.MkAbs(args[0]), devnet.DefaultShape(), time.Now(),
					func(terms *founding.Terms) { terms.RecordVersion = 5 })
				ts.Check(err)
			},
			"fleet": func(ts *testscript.TestScript, _ bool, args []string) {
				rows := []string{"meter,certificate,seal,site,model,type approval,spacing (mm),rate (Hz)"}
				for i := range 1100 {
					rows = append(rows, fmt.Sprintf("m-%d,c-%[1]d,s-%[1]d,km %[1]d,loop,t-1,2000,1000", i))
				}
				ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(strings.Join(rows, "\n")), 0o600))
			},
		},
	})
}
