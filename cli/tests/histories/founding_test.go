package histories

// This file founds the network of a history.

import (
	"crypto/x509"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/testing/oldfounding"
	"github.com/lacre-metrology/lacre/operate/statement"
)

func (n *network) newMachine(name string) *machine {
	m := &machine{name: name, root: filepath.Join(n.dir, name), nodes: map[string]*node{}, replaced: map[string]int{}}
	for _, role := range rolesOf(name) {
		m.nodes[role] = &node{role + "-" + name, n.ports()}
	}
	n.must(os.Mkdir(m.root, 0o700))
	return m
}

// cheapen encrypts the offline keys on a machine with one iteration, because a real key takes a second to open.
func (n *network) cheapen(m *machine) {
	keys, err := filepath.Glob(filepath.Join(m.dir(), "[kc]*", "*.pem")) // in keys and ca
	n.must(err)
	for _, path := range keys {
		key, err := statement.OpenPKCS8(path, func() (string, error) { return passphrase, nil })
		n.must(err)
		der, err := x509.MarshalPKCS8PrivateKey(key)
		n.must(err)
		n.must(os.WriteFile(path+".der", der, 0o600))
		n.sh(n.dir, "openssl pkcs8 -topk8 -iter 1 -passout file:passphrase -inform der -in %s.der -out %[1]s; rm %[1]s.der",
			path)
	}
}

// lockAway leaves the offline keys only on the sticks a and b. The sticks are directories, so --remove would refuse.
func (n *network) lockAway(m *machine) {
	n.cheapen(m)
	n.sh(m.root, "lacre key backup lacre --out media/a --out media/b")
	n.sh(m.root, "rm lacre/keys/*.pem lacre/ca/*.pem")
}

const passphrase = "what an officer types"

// found starts the network of the deployment guide, and registers two meters.
func (n *network) found(h history) {
	n.must(os.WriteFile(filepath.Join(n.dir, "passphrase"), []byte(passphrase), 0o600))
	for _, name := range founders {
		n.machines = append(n.machines, n.newMachine(name))
	}
	authority, shared := n.machines[0], n.shared()
	n.must(os.Mkdir(shared, 0o700))
	n.sh(n.dir, "lacre key new inspection.pem --public-out inspection.pub")
	all, fingerprint := cast{"others": n.machines[1:]}, ""
	for _, m := range n.machines {
		all[m.name] = one(m)
	}
	observer := n.planCompanions(h.seed)
	follow := func(heading string) {
		n.open("deploy.md", heading, all, "/mnt/shared", shared, " --encrypt", "", "$FINGERPRINT", fingerprint,
			"inspection.pub", n.dir+"/inspection.pub --ordering "+h.ordering+observer).block()
	}
	follow("1. Each organisation generates its keys")
	follow("2. One organisation drafts")
	if h.old { // as the previous release drafted it
		oldfounding.Allow()
		n.edit(filepath.Join(shared, "network.draft"), `^(.*"record_version":)\d+`,
			fmt.Sprint("${1}", state.RecordVersion-1))
	}
	draft, err := os.ReadFile(filepath.Join(shared, "network.draft"))
	n.must(err)
	sum := digest.Plain(draft)
	fingerprint = fmt.Sprintf("%040d", new(big.Int).SetBytes(sum[:]))
	fingerprint = fingerprint[len(fingerprint)-40:]
	follow("3. The others sign")
	follow("4. The drafter signs, and each organisation sets up its nodes")
	follow("5. Each organisation starts its nodes")
	for _, m := range n.machines {
		n.lockAway(m)
	}
	n.sh(n.dir, "cp -r %s/founded network; cp -r network meter", authority.dir())
	n.sh(n.dir, "lacre network wait operator/lacre")
	n.approveModule()
	for _, id := range []string{"north", "south"} {
		n.sh(n.dir, "lacre meter keygen %s --network meter", id)
		n.sh(n.dir, "lacre meter register %s --network meter --key inspection.pem "+meterFacts, id)
	}
}

func (n *network) approveModule() {
	n.must(os.WriteFile(filepath.Join(n.dir, "report.json"), []byte("{}"), 0o600))
	n.sh(n.dir, "lacre key new maker.pem")
	n.sh(n.dir, "lacre approval draft --network network --notified-body inspection --manufacturer Maker "+
		"--manufacturer-key maker.pem "+
		"--test-report report.json --require 2 --of institute --of operator --of university --out approval.json "+
		"--unchecked-report")
	sum := strings.TrimSpace(n.sh(n.dir, "lacre statement show approval.json --digest"))
	n.sh(n.dir, "lacre statement sign approval.json --key inspection.pem --key maker.pem --network network --submit "+
		"--unchecked-report --digest %s", sum)
	n.sh(n.dir, "lacre module install speed --network operator/lacre")
}

// meterFacts are the flags that describe a simulated speed meter.
const meterFacts = "--table none --rate 1000 --channels 2 --spacing 2000 --parameter channel_delay=0"
