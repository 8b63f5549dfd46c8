package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/platform/endorsing"
)

// replicas are four: the first ones sign, the others stand as told.
func replicas(missing ...Replica) []Replica {
	list := make([]Replica, 4-len(missing), 4)
	for i := range list {
		list[i] = Replica{ID: "replica-" + string(rune('a'+i)), Answers: true, Signs: true}
	}
	return append(list, missing...)
}

// approved is an approval that two of three organisations satisfy; its endorsers stand as told, others left.
func approved(t *testing.T) func(standings ...endorsing.Standing) Approval {
	n := statetest.New(t, statetest.Options{Organisations: 3})
	n.Approve()
	n.Register("north")
	return func(standings ...endorsing.Standing) Approval {
		list, err := endorsing.Approvals(ledger{n.Store}, time.Unix(statetest.GenesisUnix+60, 0))
		if err != nil || len(list) != 1 {
			t.Fatalf("%+v, %v", list, err)
		}
		list[0].Endorsers = list[0].Endorsers[:len(standings)]
		for i, s := range standings {
			list[0].Endorsers[i].Standing = s
		}
		return list[0]
	}
}

func TestJudge(t *testing.T) {
	speed := approved(t)
	all := speed(endorsing.Endorses, endorsing.Endorses, endorsing.Endorses)
	here := []Gateway{{ID: "gateway", Answers: true}}
	quiet := Replica{ID: "replica-q", Answers: true, SignsFrom: 26, Certified: 9}
	silent := Replica{ID: "replica-s"}
	doubted := Replica{ID: "replica-u", Signs: true, Unconfirmed: true, Why: "why"}
	expired := all
	expired.Standing = state.Expired
	for name, c := range map[string]struct {
		network Network
		verdict Verdict
		says    []string
	}{
		"all are there": {Network{Replicas: replicas(), Approvals: []Approval{all}}, Yes,
			[]string{"Yes: 4 of 4 replicas are signing; the quorum is 3; endorser-00, endorser-01 and endorser-02 endorse results of test 1.0.0"}},
		"a recovery that no gateway follows": {Network{Replicas: replicas(), Approvals: []Approval{all}, Gateways: here,
			Recovered: true}, Unknown, []string{"that a recovery is complete", "no gateway is known to follow"}},
		"a recovery, and no gateway is known": {Network{Replicas: replicas(), Approvals: []Approval{all},
			Recovered: true}, Unknown, []string{"no gateway is known to follow"}},
		"a recovery that one gateway follows": {Network{Replicas: replicas(), Approvals: []Approval{all},
			Recovered: true, Gateways: []Gateway{here[0], {ID: "g", Answers: true, FollowsRecovery: true}}}, Yes, nil},
		"one is silent under Compose": {Network{Replicas: replicas(silent), Approvals: []Approval{all},
			Installation: Installation{Compose: true}}, Fragile, []string{"replica-s (docker compose up -d replica)"}},
		"the only active meter is refused": {Network{Replicas: replicas(), Approvals: []Approval{all},
			Gateways: []Gateway{{ID: "g", Answers: true, Active: 1, Stuck: 1}}}, Yes, nil},
		"one keeps quiet": {Network{Replicas: replicas(quiet), Approvals: []Approval{all}}, Fragile,
			[]string{"Yes, but the loss of replica-a, replica-b or replica-c would stop it\n  Now 3 of 4 replicas are signing; the quorum is 3",
				"replica-q does not sign below block 26, and the newest block is 9", "Do: do not restart any other replica before block 26 is certified"}},
		"one does not know when it will sign": {Network{Approvals: []Approval{all},
			Replicas: replicas(Replica{ID: "replica-w", Answers: true, SignsFrom: ^uint64(0)})}, Fragile,
			[]string{"Do: do not restart any other replica until all replicas sign"}},
		"one is silent": {Network{Replicas: replicas(silent), Approvals: []Approval{all}}, Fragile,
			[]string{"replica-s does not answer", "Do: start replica-s"}},
		"one is silent, one keeps quiet": {Network{Replicas: replicas(silent, quiet), Approvals: []Approval{all}}, No,
			[]string{"No, because 2 of 4 replicas are signing; the quorum is 3; replica-s does not answer; replica-q does not sign", "Do: start replica-s"}},
		"two keep quiet": {Network{Replicas: replicas(quiet, quiet), Approvals: []Approval{all}}, No,
			[]string{"Do: nothing is certified any more", "recovery-by-root-keys"}},
		"no leader":   {Network{Replicas: replicas(), Leaderless: true, Approvals: []Approval{all}}, No, []string{"no leader"}},
		"two stories": {Network{Replicas: replicas(), Diverged: true, Approvals: []Approval{all}}, No, []string{"certify nothing new"}},
		"a leader change": {Network{Replicas: replicas(), Leaderless: true, Electing: true, Approvals: []Approval{all}},
			Unknown, []string{"Unknown: it is not confirmed", "choosing a leader"}},
		"one is unconfirmed": {Network{Replicas: replicas(doubted), Approvals: []Approval{all}}, Fragile,
			[]string{"3 of 4 replicas are signing; the quorum is 3; replica-u is not counted (why)"}},
		"one is unconfirmed, one silent": {Network{Replicas: replicas(doubted, silent), Approvals: []Approval{all}},
			Unknown, []string{"2 of 4 replicas are signing"}},
		"one is unconfirmed, two silent": {Network{Replicas: replicas(doubted, silent, silent),
			Approvals: []Approval{all}}, No, []string{"Do: start replica-s"}},
		"a gateway is cut off": {Network{Replicas: replicas(), Approvals: []Approval{all},
			Gateways: []Gateway{{ID: "g", Answers: true, CutOff: true}}}, No, []string{"g cannot reach replicas"}},
		"few meters are stuck": {Network{Replicas: replicas(), Approvals: []Approval{all},
			Gateways: []Gateway{{ID: "g", Answers: true, Active: 5, Stuck: 2}}}, Yes, nil},
		"most meters are stuck": {Network{Replicas: replicas(), Approvals: []Approval{all},
			Gateways: []Gateway{{ID: "g", Answers: true, Active: 5, Stuck: 3}}}, Partly, []string{"from 3 of its 5"}},
		"nobody answers": {Network{Replicas: []Replica{silent, silent}}, Unknown, []string{"Unknown"}},
		"one endorser is lost": {Network{Replicas: replicas(), Approvals: []Approval{speed(endorsing.Endorses, endorsing.Silent, endorsing.Endorses)}}, Fragile,
			[]string{"Yes, but the loss of endorser-00 or endorser-02", "endorser-01 does not answer", "Do: start endorser-01"}},
		"one lacks the module": {Network{Replicas: replicas(), Approvals: []Approval{speed(endorsing.Endorses, endorsing.Lacks, endorsing.Endorses)}}, Fragile,
			[]string{"Do: run lacre module install FILE.wasm on the machine with the gateway's key " +
				"to send the module to endorser-01"}},
		"an organisation left": {Network{Replicas: replicas(), Approvals: []Approval{speed(endorsing.Endorses, endorsing.Endorses)}}, Fragile,
			[]string{"Yes, but the loss of endorser-00 or endorser-01", "Do: add an endorser"}},
		"two endorsers are lost": {Network{Replicas: replicas(), Approvals: []Approval{speed(endorsing.Endorses, endorsing.Silent, endorsing.Silent)}}, No,
			[]string{"No, because endorser-00 endorses results of test 1.0.0, which need 2 of (org-00, org-01, org-02)", "1 meter needs it"}},
		"nobody knows the endorsers": {Network{Replicas: replicas(), Approvals: []Approval{speed(endorsing.Unasked, endorsing.Unasked, endorsing.Unasked)}}, Unknown,
			[]string{"Unknown"}},
		"one is not known": {Network{Replicas: replicas(), Approvals: []Approval{speed(endorsing.Endorses, endorsing.Endorses, endorsing.Unasked)}}, Yes, []string{"Yes"}},
		"one of two modules": {Network{Replicas: replicas(), Approvals: []Approval{all, speed(endorsing.Silent, endorsing.Silent, endorsing.Silent)}}, Partly,
			[]string{"Not with every meter"}},
		"an expired approval": {Network{Replicas: replicas(), Approvals: []Approval{expired}}, No,
			[]string{"No, because the approval of test 1.0.0 is expired; 1 meter needs it"}},
		"nothing is approved": {Network{Replicas: replicas()}, No, []string{"no algorithm is approved"}},
		"one gateway of two": {Network{Replicas: replicas(), Approvals: []Approval{all},
			Gateways: append([]Gateway{{ID: "other"}}, here...)}, Yes, nil},
		"no gateway": {Network{Replicas: replicas(), Approvals: []Approval{all}, Gateways: []Gateway{{ID: "gateway"}}}, No,
			[]string{"no gateway answers", "start gateway"}},
		"a gateway that reaches nobody": {Network{Replicas: replicas(), Approvals: []Approval{all},
			Gateways: []Gateway{{ID: "gateway", Answers: true, Short: true}}}, No, []string{"gateway cannot reach enough endorsers"}},
	} {
		t.Run(name, func(t *testing.T) {
			c.network.Quorum = 3
			a := Judge(c.network)
			if a.Verdict != c.verdict {
				t.Errorf("verdict %q, want %q", a.Verdict, c.verdict)
			}
			for _, want := range c.says {
				if !strings.Contains(a.String(), want) {
					t.Errorf("lacks %q:\n%s", want, a)
				}
			}
			if slices.ContainsFunc(a.Causes, func(c Cause) bool { return c.Found == "" || c.Remedy == "" }) {
				t.Errorf("a cause says nothing, or not what to do: %+v", a.Causes)
			}
		})
	}
}

func TestRemedyMatchesTheStanding(t *testing.T) {
	for standing, want := range map[state.Standing]string{
		state.Expired:     "body to renew the",
		state.Suspended:   "body to resume the",
		state.NotYetValid: "wait until",
		state.Withdrawn:   "body to give the meters",
		state.Superseded:  "body to give the meters",
	} {
		if cause, _ := endorsementOf(&Approval{Standing: standing}, nil); !strings.Contains(cause.Remedy, want) {
			t.Errorf("%s: the remedy %q lacks %q", standing, cause.Remedy, want)
		}
	}
}

func TestANodeWithAnObstacleIsNotToBeStarted(t *testing.T) {
	speed := approved(t)
	all := []Approval{speed(endorsing.Endorses, endorsing.Endorses, endorsing.Endorses)}
	for name, c := range map[string]struct {
		id      string
		network Network
		verdict Verdict
	}{
		"silent replica": {"r", Network{Replicas: replicas(Replica{ID: "r"}), Approvals: all}, Fragile},
		"quiet replica": {"r", Network{Approvals: all,
			Replicas: replicas(Replica{ID: "r", Answers: true, SignsFrom: ^uint64(0)})}, Fragile},
		"unknown quorum": {"r", Network{Approvals: all, Replicas: replicas(Replica{ID: "r", Answers: true, SignsFrom: 9},
			Replica{ID: "u", Signs: true, Unconfirmed: true})}, Unknown},
		"two replicas": {"r", Network{Replicas: replicas(Replica{ID: "r"}, Replica{ID: "s"}), Approvals: all}, No},
		"silent endorser": {"endorser-01", Network{Replicas: replicas(),
			Approvals: []Approval{speed(endorsing.Endorses, endorsing.Silent, endorsing.Endorses)}}, Fragile},
		"unusable endorser": {"endorser-01", Network{Replicas: replicas(),
			Approvals: []Approval{speed(endorsing.Endorses, endorsing.Unusable)}}, No},
		"silent gateway": {"g", Network{Replicas: replicas(), Approvals: all, Gateways: []Gateway{{ID: "g"}}}, No},
		"one gateway of two": {"g", Network{Replicas: replicas(), Approvals: all,
			Gateways: []Gateway{{ID: "g", Answers: true}, {ID: "h", Answers: true}}}, Partly},
		"the only gateway": {"g", Network{Replicas: replicas(), Approvals: all,
			Gateways: []Gateway{{ID: "g", Answers: true}}}, No},
	} {
		c.network.Quorum = 3
		c.network.Obstacles = map[string]Obstacle{c.id: {Found: "is ill", Remedy: "cure it"}}
		a := Judge(c.network)
		text := a.String()
		fits := strings.Contains(text, c.id+" is ill") && strings.Contains(text, "Do: for "+c.id+", cure it")
		if a.Verdict != c.verdict || !fits || strings.Contains(text, "start "+c.id) {
			t.Errorf("%s: verdict %q, want %q and the obstacle's remedy:\n%s", name, a.Verdict, c.verdict, text)
		}
	}
}
