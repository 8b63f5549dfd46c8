package devnet

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/operate/evidencekey"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/loopback"
)

// Create founds a network of the given shape in an empty directory. It follows the procedure for mutually
// distrustful organisations (package founding) on one machine: each organisation generates its keys, signs the draft
// and sets up its nodes. network.json is written last, so it is absent after an interrupted attempt.
func Create(dir string, shape Shape, now time.Time) (*Network, error) {
	return CreateWithGateways(dir, shape, 1, now)
}

// CreateWithGateways is like Create, with several gateways. The first is Gateway.
func CreateWithGateways(dir string, shape Shape, gateways int, now time.Time) (*Network, error) {
	return CreateScaled(dir, shape, gateways, 1, now)
}

// CreateScaled is like CreateWithGateways, with endorsersEach endorsers in each endorsing organisation. The first
// endorser of an organisation is "endorser-ORGANISATION", and the others have the suffixes "-2", "-3" and so on.
func CreateScaled(dir string, shape Shape, gateways, endorsersEach int, now time.Time) (*Network, error) {
	if endorsersEach < 1 {
		return nil, fmt.Errorf("%d endorsers in each organisation, want 1 or more", endorsersEach)
	}
	return create(dir, shape, gateways, endorsersEach, now, func(*founding.Terms) {})
}

// CreateAmended is like Create but lets the callback change the terms before they are signed.
func CreateAmended(dir string, shape Shape, now time.Time, amend func(*founding.Terms)) (*Network, error) {
	return create(dir, shape, 1, 1, now, amend)
}

func create(dir string, shape Shape, gateways, endorsersEach int, now time.Time,
	amend func(*founding.Terms)) (*Network, error) {
	if err := shape.Check(); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if entries, err := userdir.ReadDir(dir); err == nil && len(entries) > 0 {
		return nil,
			fmt.Errorf(
				"%s is not empty and has no %s; nothing in it was changed. Choose another directory. This one: %s", dir,
				founding.BookFile, founding.Unjoined(dir))
	}
	n := &Network{Dir: dir}
	plans, admin, tiles, err := plans(shape, gateways, endorsersEach)
	if err != nil {
		return nil, err
	}
	members := make([][]byte, len(plans))
	for i, plan := range plans {
		if plan.Organisation == Authority {
			if err := os.MkdirAll(filepath.Dir(n.KeyPath(EvidenceKey)), 0o700); err != nil {
				return nil, err
			}
			key, err := evidencekey.Generate(n.KeyPath(EvidenceKey), "")
			if err != nil {
				return nil, err
			}
			plan.EvidenceKey = founding.EvidenceKey(hex.EncodeToString(key.PublicKey().Bytes()))
		}
		if _, err := founding.Initialise(dir, plan, now); err != nil {
			return nil, err
		}
		if members[i], err = os.ReadFile(founding.MemberPath(dir, plan.Organisation)); err != nil {
			return nil, err
		}
	}
	body, err := statement.GenerateKey(n.KeyPath(NotifiedBody), statement.Ed25519)
	if err != nil {
		return nil, err
	}
	if _, err := statement.GenerateKey(n.KeyPath(Manufacturer), statement.Ed25519); err != nil {
		return nil, err
	}
	key, err := signature.KeyOf(signature.Ed25519, body.Public())
	if err != nil {
		return nil, err
	}
	draft, err := founding.NewDraft(founding.Terms{
		Name: NetworkName, IssuedAtUnixNano: now.Add(-time.Minute).UnixNano(),
		Quorum: founding.DefaultQuorum(shape.Replicas),
		NotifiedBodies: []founding.Body{{ID: NotifiedBody, Keys: []founding.PublicKey{{Key: key}}, Threshold: 1,
			Organisation: Authority}}, Limits: founding.DefaultLimits(), Ordering: shape.Ordering,
	}, members...)
	if err != nil {
		return nil, err
	}
	if draft, err = amended(draft, amend); err != nil {
		return nil, err
	}
	var signatures []founding.Signatures
	for _, plan := range plans {
		root, err := identity.ReadKey(n.KeyPath(plan.Organisation))
		if err != nil {
			return nil, err
		}
		organisation, file, err := founding.Sign(draft, root, nil)
		if err != nil {
			return nil, err
		}
		signatures = append(signatures, founding.Signatures{Name: organisation, Text: file})
	}
	founded, err := founding.Assemble(draft, signatures...)
	if err != nil {
		return nil, err
	}
	for i := range founded.Book.Nodes {
		founded.Book.Nodes[i].TilesAddress = tiles[founded.Book.Nodes[i].ID]
	}
	n.Book = *founded.Book
	return n, founded.Install(dir, admin)
}

// amended returns the draft with changed terms. The terms are the first line of the draft's file.
func amended(draft *founding.Draft, amend func(*founding.Terms)) (*founding.Draft, error) {
	terms := draft.Terms
	amend(&terms)
	line, err := json.Marshal(terms)
	if err != nil {
		return nil, err
	}
	text := draft.Bytes()
	return founding.ParseDraft(append(line, text[bytes.IndexByte(text, '\n'):]...))
}

// portsEach is the largest number of ports that one organisation's nodes use: four for a replica (gRPC, Raft, tiles,
// admin), and two each for an endorser and a gateway.
const portsEach = 8

// plans returns the nodes that each organisation runs, on free loopback ports, and the replicas' tile addresses. The
// ports are stored in the configuration, so that they stay the same after a restart.
func plans(shape Shape, gateways, endorsersEach int) (plans []founding.Plan, admin founding.Admin,
	tiles map[string]string, err error) {
	further := max(gateways-1, 0) + shape.Endorsers*(endorsersEach-1)
	ports, err := loopback.Addresses(len(organisations)*portsEach + 2*further)
	if err != nil {
		return nil, nil, nil, err
	}
	next := func() string {
		first := ports[0]
		ports = ports[1:]
		return first
	}
	admin, tiles = make(founding.Admin), make(map[string]string)
	endorsers := 0
	for i, organisation := range organisations {
		p := founding.Plan{Organisation: organisation}
		node := func(id string, role recordv1.Role) {
			n := founding.PlannedNode{ID: id, Role: role, Address: next()}
			if role == recordv1.Role_ROLE_REPLICA {
				n.RaftAddress = next()
				tiles[id] = next()
			}
			admin[id] = next()
			p.Nodes = append(p.Nodes, n)
		}
		several := func(count int, first string, role recordv1.Role) {
			node(first, role)
			for n := 2; n <= count; n++ {
				node(fmt.Sprintf("%s-%d", first, n), role)
			}
		}
		if i < shape.Replicas {
			node("replica-"+organisation, recordv1.Role_ROLE_REPLICA)
		}
		if slices.Contains(EndorsingOrganisations(), organisation) && endorsers < shape.Endorsers {
			endorsers++
			several(endorsersEach, "endorser-"+organisation, recordv1.Role_ROLE_ENDORSER)
		}
		switch organisation {
		case operator:
			several(gateways, Gateway, recordv1.Role_ROLE_GATEWAY)
		case Authority:
			node(Approval, recordv1.Role_ROLE_APPROVAL)
		}
		if len(p.Nodes) > 0 {
			plans = append(plans, p)
		}
	}
	return plans, admin, tiles, nil
}
