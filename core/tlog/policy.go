package tlog

import (
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/signature"
)

// Limits of a policy. C2SP tlog-policy requires support for at least 32 logs, 32 witnesses and 32 groups.
const (
	MaxPolicyLogs      = 64
	MaxPolicyWitnesses = MaxCosignatures
	MaxPolicyGroups    = 32
	// MaxPolicySize bounds a policy's text in bytes.
	MaxPolicySize = 64 << 10
)

// Policy defines who certifies a log, in the subset of C2SP tlog-policy that the package comment describes. Create
// one with NewPolicy, NewQuorumPolicy or ParsePolicy. It must not be modified afterwards, and is safe for
// concurrent use.
//
// Check requires that the origin is the policy's, any one of the log keys has signed, every cosignature is valid and
// from a distinct witness, the quorum is reached, and no cosignature could be left out. For one group with threshold
// q this means exactly q cosignatures. (The module torchwood v0.9.0 instead demands signatures by all listed logs,
// contrary to the specification; a network with one listed log behaves the same under both.)
type Policy struct {
	Logs      []VerifierKey // keys of type LogKey, each named after the origin, sorted by vkey
	Witnesses []Witness     // ascending by name
	Groups    []Group       // each group comes after the groups that it refers to
	Quorum    string        // name of the witness or group that must have cosigned
}

// Witness is a replica, with the name by which groups refer to it.
type Witness struct {
	Name string
	Key  VerifierKey // a key of type CosignerKey
}

// Group is a set of members. It counts as having cosigned when Threshold of its members have cosigned.
type Group struct {
	Name      string
	Threshold string   // "any", "all" or a decimal number from 1 to len(Members)
	Members   []string // names of witnesses or earlier groups; a name can be a member only once in the whole policy
}

// MaxFaulty returns F, the number of faulty or malicious replicas that a network of the given size tolerates. It is
// the largest F with replicas >= 3F+1 (rule C6), and 0 if there are no replicas.
func MaxFaulty(replicas int) int { return (replicas - 1) / 3 }

// Origin returns the origin of the log that the policy applies to.
func (p *Policy) Origin() string { return p.Logs[0].Name }

// Witness finds a witness by its key's name, the name on cosignature lines.
func (p *Policy) Witness(keyName string) (Witness, bool) {
	for _, w := range p.Witnesses {
		if w.Key.Name == keyName {
			return w, true
		}
	}
	return Witness{}, false
}

// check validates the policy. It accepts witnesses with an MLDSAKey only if mldsa is set.
func (p *Policy) check(mldsa bool) error {
	if n := len(p.Logs); n == 0 || n > MaxPolicyLogs {
		return malformed("policy", 0, "%d log lines, want 1 to %d", n, MaxPolicyLogs)
	}
	if n := len(p.Witnesses); n == 0 || n > MaxPolicyWitnesses {
		return malformed("policy", 0, "%d witness lines, want 1 to %d", n, MaxPolicyWitnesses)
	}
	if n := len(p.Groups); n > MaxPolicyGroups {
		return malformed("policy", 0, "%d group lines, at most %d", n, MaxPolicyGroups)
	}
	if err := p.checkKeys(mldsa); err != nil {
		return err
	}
	return p.checkNames()
}

// checkKeys checks the keys' types and order, and that the logs share one origin. No public key may appear twice,
// even as a log and a witness.
func (p *Policy) checkKeys(mldsa bool) error {
	owner := make(map[[32]byte]string)
	take := func(key VerifierKey, want KeyType) error {
		if key.Type != want {
			return malformed("policy", 0, "%s is a %v, want a %v", key.Name, key.Type, want)
		}
		if other, taken := owner[key.Public]; taken {
			return malformed("policy", 0, "%s and %s have the same public key", other, key.Name)
		}
		owner[key.Public] = key.Name
		if want == MLDSAKey && validName(key.Name) {
			return nil
		}
		return key.Check()
	}
	for i, key := range p.Logs {
		if err := take(key, LogKey); err != nil {
			return err
		}
		if key.Name != p.Logs[0].Name {
			return malformed("policy", 0, "logs %s and %s, want one origin", p.Logs[0].Name, key.Name)
		}
		if i > 0 && key.String() <= p.Logs[i-1].String() {
			return malformed("policy", 0, "log lines are not in ascending order")
		}
	}
	keyNames := make(map[VerifierKey]bool) // a witness may have one key of each type under one name
	for i, w := range p.Witnesses {
		named := VerifierKey{Name: w.Key.Name, Type: CosignerKey}
		if mldsa && w.Key.Type == MLDSAKey {
			named.Type = MLDSAKey
		}
		if err := take(w.Key, named.Type); err != nil {
			return err
		}
		if keyNames[named] {
			return malformed("policy", 0, "two witnesses have keys named %s", w.Key.Name)
		}
		keyNames[named] = true
		if i > 0 && w.Name <= p.Witnesses[i-1].Name {
			return malformed("policy", 0, "witness %q after %q, want ascending distinct names", w.Name, p.Witnesses[i-1].Name)
		}
	}
	return nil
}

// checkNames checks that witnesses and groups have distinct names and are defined before use, that no name is a
// member twice, that thresholds are in range and that the quorum is defined.
func (p *Policy) checkNames() error {
	defined := make(map[string]bool)
	used := make(map[string]string) // maps each member to its group
	define := func(name string) error {
		if !validName(name) || name == "none" || defined[name] {
			return malformed("policy", 0, "%q is not a new name of 1 to %d printable ASCII characters without space and plus",
				name, MaxNameSize)
		}
		defined[name] = true
		return nil
	}
	for _, w := range p.Witnesses {
		if err := define(w.Name); err != nil {
			return err
		}
	}
	for _, g := range p.Groups {
		for _, m := range g.Members {
			if !defined[m] {
				return malformed("policy", 0, "group %s names %q, which is not defined on an earlier line", g.Name, m)
			}
			if other, ok := used[m]; ok {
				return malformed("policy", 0, "%s is a member of %s and again of %s", m, other, g.Name)
			}
			used[m] = g.Name
		}
		if k := g.threshold(); k < 1 || k > len(g.Members) {
			return malformed("policy", 0, "group %s has threshold %q of %d members", g.Name, g.Threshold, len(g.Members))
		}
		if err := define(g.Name); err != nil {
			return err
		}
	}
	if !defined[p.Quorum] { // the quorum "none" is never defined, because such a policy would certify nothing
		return malformed("policy", 0, "quorum %q is not a witness or group of the policy", p.Quorum)
	}
	return nil
}

// threshold returns the number of members needed, or 0 if g.Threshold is invalid.
func (g Group) threshold() int {
	switch g.Threshold {
	case "any":
		return 1
	case "all":
		return len(g.Members)
	}
	if n, ok := parseDecimal(g.Threshold); ok && n <= MaxPolicyWitnesses+MaxPolicyGroups {
		return int(n)
	}
	return 0
}

// Reached reports whether the given witnesses form a quorum. The keys of the map are the witnesses' names in the
// policy.
func (p *Policy) Reached(cosigned map[string]bool) bool {
	has := make(map[string]bool, len(cosigned)+len(p.Groups))
	for name, yes := range cosigned {
		has[name] = yes
	}
	for _, g := range p.Groups {
		n := 0
		for _, m := range g.Members {
			if has[m] {
				n++
			}
		}
		has[g.Name] = n >= g.threshold()
	}
	return has[p.Quorum]
}

// Check returns nil if the policy accepts the certificate, and a *PolicyError if it does not, even if the cause is an
// invalid signature. It needs no clock, because a valid certificate stays valid.
func (p *Policy) Check(v signature.Verifier, c *Certificate) error {
	refuse := func(parts ...string) error {
		return &PolicyError{Origin: c.Checkpoint.Origin, Size: c.Checkpoint.Size, Reason: strings.Join(parts, "")}
	}
	if err := c.check(); err != nil {
		return refuse(err.Error())
	}
	if c.Checkpoint.Origin != p.Origin() {
		return refuse("the policy is about ", p.Origin())
	}
	if err := p.checkLog(v, c); err != nil {
		return refuse(err.Error())
	}
	cosigned := make(map[string]bool, len(c.Cosignatures))
	for _, s := range c.Cosignatures {
		w, ok := p.Witness(s.Name)
		if !ok {
			return refuse("the policy has no witness with a key named ", s.Name)
		}
		if err := s.Verify(v, w.Key, c.Checkpoint); err != nil {
			return refuse(err.Error())
		}
		cosigned[w.Name] = true
	}
	if !p.Reached(cosigned) {
		return refuse(strconv.Itoa(len(cosigned)), " cosignatures do not reach quorum ", p.Quorum, p.quorumText())
	}
	for name := range cosigned {
		cosigned[name] = false
		spare := p.Reached(cosigned)
		cosigned[name] = true
		if spare {
			return refuse(strconv.Itoa(len(cosigned)), " cosignatures are more than quorum ", p.Quorum, p.quorumText(),
				" needs")
		}
	}
	return nil
}

// checkLog checks that one of the log keys made the log signature.
func (p *Policy) checkLog(v signature.Verifier, c *Certificate) error {
	var err error
	for _, key := range p.Logs {
		if err = c.Log.Verify(v, key, c.Checkpoint); err == nil {
			return nil
		}
	}
	return err
}

// quorumText returns text such as " (3 of 4)" for messages, if the quorum is a group.
func (p *Policy) quorumText() string {
	for _, g := range p.Groups {
		if g.Name == p.Quorum {
			return " (" + g.Threshold + " of " + strconv.Itoa(len(g.Members)) + ")"
		}
	}
	return ""
}
