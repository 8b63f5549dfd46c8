package sources

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// extensions are those by which commands choose the files of a folder.
var extensions = []string{".json", ".csv", ".txt", ".wav", ".xml", ".member"}

// contents has unusable files that can be parsed as far as a text with a line break.
var contents = map[string]string{
	".json": `{"1+1\nFORGED": "1+1\nFORGED"}`, // also YAML
	".csv":  "meter,\"1+1\nFORGED\"\n\"1+1\nFORGED\",1\n",
	".txt":  `OCMF|{"GS": "1+1\nFORGED"}|{"SD": "1+1\nFORGED"}`,
}

// folderReaders has lines whose other arguments are valid, so that they get as far as the files in FOLDER.
var folderReaders = []string{
	"network sync organisation --folder FOLDER",
	"statement pending FOLDER",
	"ocmf import --all FOLDER",
	"ocmf stations FOLDER",
	"meter conformance FOLDER",
	"meter compare --module speed FOLDER --rate 1000 --parameter channel_spacing=2m --reference reference.csv " +
		"--permissible 3% --uncertainty 0",
	"module test speed.wasm FOLDER --rate 1000 --parameter channel_spacing=2m --reference reference.csv " +
		"--permissible 3% --uncertainty 0",
}

// onlyCounts matches the lines that print the number of unusable files, but not their names.
var onlyCounts = regexp.MustCompile(`^(statement pending|ocmf) `)

// fileReaders has lines that quote the keys or the cells of FILE.
var fileReaders = []string{
	"config validate ledger FILE", "meter batch parameters FILE", "table draft FILE --from 2101-01-01",
}

// checkFolders gives commands folders of unusable files, whose names and contents are awkward.
func (n *network) checkFolders() {
	n.write("reference.csv", []byte("file,reference (km/h)\n1,80\n"))
	n.write("speed.wasm", speed.Module())
	var says strings.Builder // n.do would add --network
	initialise := strings.Fields("init organisation --organisation county --replica 127.0.0.1")
	if command.Run(n.t.Context(), initialise, strings.NewReader(""), &says, &says) != 0 {
		n.t.Fatalf("lacre init: %s", &says)
	}
	for _, line := range slices.Concat(folderReaders, fileReaders) {
		var output string
		for _, extension := range extensions { // a command may stop at the first unusable file
			folder := n.newFolder(extension)
			args := strings.Fields(line)
			if i := slices.Index(args, "FOLDER"); i >= 0 {
				args[i] = folder
			} else {
				args[slices.Index(args, "FILE")] = filepath.Join(folder, "plain"+extension)
			}
			a := n.check(args, n.Dir)
			output += a.stdout + a.stderr
		}
		if !strings.Contains(output, "FORGED") && !onlyCounts.MatchString(line) {
			n.t.Errorf("lacre %s does not show the text:\n%.600s", line, output)
		}
	}
}

// newFolder returns a folder with a plain name. For each extension it has an unusable file and a broken link with
// awkward names, and a copy of that file with the name "plain".
func (n *network) newFolder(extensions ...string) string {
	folder, err := os.MkdirTemp(".", "folder")
	n.must(err)
	for _, extension := range extensions {
		content := []byte(cmp.Or(contents[extension], awkward))
		n.write(filepath.Join(folder, n.newName()+extension), content)
		n.must(os.Symlink("missing", filepath.Join(folder, n.newName()+extension)))
		n.write(filepath.Join(folder, "plain"+extension), content)
	}
	return folder
}

// checkRefusals runs the rows against nodes that refuse every call with an awkward text.
func (n *network) checkRefusals() {
	refuse := func(any, grpc.ServerStream) error {
		return rpcerror.ToStatus(reason.New(reason.PermissionDenied, "%s", awkward))
	}
	refusing := site{replica: n.standIn(n.node(member), refuse), approval: n.standIn(n.node(devnet.Approval), refuse)}
	dir := n.directoryOf(source{sites: []site{refusing}, trust: n.read(n.TrustPath())})
	for _, r := range slices.Concat(table, otherRows) {
		if strings.HasPrefix(r.line, "office ") {
			continue
		}
		a := n.check(strings.Fields(strings.ReplaceAll(n.words.Replace(r.line), "@", dir)), dir)
		if r.line == "meter list" && !strings.Contains(a.stderr, "FORGED") {
			n.t.Errorf("lacre %s does not quote the node: %s", r.line, a)
		}
	}
}
