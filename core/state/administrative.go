package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
)

// Leaf is a leaf as a follower sees it: a whole record, only the hash of a record, or only the root of a perfect
// subtree of records.
type Leaf struct {
	Record []byte        // exact bytes; nil when only the hash is known
	Hash   digest.Digest // RFC 6962 hash; used when Record is nil
	Level  uint          // Hash is the root of 2^Level leaves; 0 if Record is set
}

// ReplayAdministrative replays a block for a follower that receives only administrative records. It applies the
// statements and compares the header, except for the digest of the state writes, which covers records that the
// follower does not see. The running digest reveals a withheld statement (rule S6). The result contains only the
// writes of the statements. Errors are the same as for Replay.
func ReplayAdministrative(view View, head BlockRef, opts Options, leaves []Leaf) (*Sealed, error) {
	return replayAdministrative(view, head, opts, leaves, func(*statement) bool { return false })
}

// ResidentRanges returns the small parts of the register: the configuration, nodes, modules, tables, expiry decisions,
// and the responsibility for all but single meters. The statements that change them can be replayed without the rest of
// the register.
func ResidentRanges() []KeyRange {
	all, meters := WithPrefix(PrefixAssignment), WithPrefix(PrefixAssignment+record.SubjectMeter(""))
	return []KeyRange{
		WithPrefix(PrefixAlgorithm), WithPrefix(PrefixExpiry), OneKey(KeyConfig), OneKey(KeyExpiry),
		WithPrefix(PrefixNode), OneKey(KeyNetwork), WithPrefix(PrefixOwner), {all.From, meters.From},
		{meters.Until, all.Until}, WithPrefix(PrefixTable), WithPrefix(PrefixBodyKey),
	}
}

// ReplayResident is like ReplayAdministrative for a view that has only ResidentRanges. It applies the statements that
// change those ranges. Other statements, such as those on meters, are added to the running digest but are not
// applied.
//
// It returns the keys that those other statements may have changed. A statement on a meter may also have added keys
// under PrefixTLS and PrefixSignedBy, where no value ever changes once it exists.
func ReplayResident(view View, head BlockRef, opts Options, leaves []Leaf) (_ *Sealed, changed []string, err error) {
	config, err := GetConfig(view)
	if err != nil {
		return nil, nil, err
	}
	sealed, err := replayAdministrative(view, head, opts, leaves, func(st *statement) bool {
		kind, id, _ := strings.Cut(st.subject, "/")
		prefix, skip := prefixOfKind[kind]
		if kind == "responsibility" {
			prefix, skip = PrefixAssignment, strings.HasPrefix(id, record.SubjectMeter(""))
		}
		if skip {
			changed = append(changed, prefix+id)
		}
		if m, ok := st.body.(versioned); ok && config.assignsBodies() {
			changed = append(changed, PrefixAssignment+st.subject)
			if table := m.GetNationalTable(); table != "" {
				changed = append(changed, PrefixReserved+table)
			}
		}
		return skip
	})
	return sealed, changed, err
}

// prefixOfKind maps the kinds of subject that ReplayResident does not apply to the prefix of their state keys.
var prefixOfKind = map[string]string{
	"meter": PrefixMeter, "correction": PrefixMeter, "doubt": PrefixDoubt, "evidence": PrefixEvidence,
	"canary": PrefixCanary,
}

// followGenesis replays a genesis block for a follower, which does not maintain the register's tree.
func followGenesis(leaves []Leaf, opts Options) (*Sealed, error) {
	records := make([][]byte, len(leaves))
	for i, l := range leaves {
		if records[i] = l.Record; l.Record == nil {
			return nil, fmt.Errorf("leaf %d of the genesis block is withheld", i)
		}
	}
	sealed, err := ReplayGenesis(records, opts)
	if sealed != nil {
		sealed.Writes = slices.DeleteFunc(sealed.Writes, func(w Write) bool { return !InRegister(string(w.Key)) })
	}
	return sealed, err
}

func replayAdministrative(view View, head BlockRef, opts Options, leaves []Leaf,
	skip func(*statement) bool) (*Sealed, error) {
	if head.Size == 0 {
		return followGenesis(leaves, opts)
	}
	opts.Administrative = true
	var last [][]byte
	if n := len(leaves); n > 0 && leaves[n-1].Record != nil {
		last = [][]byte{leaves[n-1].Record}
	}
	var first []byte
	if len(leaves) > 0 {
		first = leaves[0].Record
	}
	r, err := beginReplay(view, head, opts, first, last)
	if err != nil {
		return nil, err
	}
	for _, leaf := range leaves[:len(leaves)-1] {
		it := item{}
		if leaf.Record != nil {
			it = parseItem(leaf.Record)
			if it.err != nil {
				return nil, r.differs(r.Len(), "%v", it.err)
			}
		}
		if r.configChanged {
			return nil, r.differs(r.Len(), "a network configuration is alone in its block")
		}
		switch {
		case it.statement != nil && skip(it.statement):
			r.append(it.bytes, it.hash)
			r.admin = ChainAdmin(r.admin, it.bytes)
		case it.statement != nil:
			o, err := r.submitStatement(&it)
			if err != nil {
				return nil, err
			}
			if !o.Accepted {
				return nil, r.differs(r.Len(), "it is refused with %s (%s)", o.Reason, o.Detail)
			}
		case leaf.Record != nil:
			r.append(leaf.Record, it.hash)
		case r.count+1<<min(leaf.Level, 32) > uint64(r.header.GetRecordCount()):
			return nil, r.differs(r.Len(), "%d more records are hidden, but the header counts %d records",
				uint64(1)<<min(leaf.Level, 32),
				r.header.GetRecordCount())
		default:
			r.appendHidden(leaf)
		}
	}
	if r.recovering && !r.configChanged {
		return nil, r.differs(0, "a recovery was announced but not made")
	}
	writes, err := r.writes()
	if err != nil {
		return nil, err
	}
	header := r.makeHeader(r.header.GetWrites())
	leaf, err := encodeHeader(header)
	if err != nil {
		return nil, err
	}
	if err := r.compare(header, leaf); err != nil {
		return nil, err
	}
	sealed := r.sealWith(header, leaf, writes)
	sealed.levels = make([]uint, len(leaves))
	for i, l := range leaves {
		sealed.levels[i] = l.Level
	}
	return sealed, nil
}
