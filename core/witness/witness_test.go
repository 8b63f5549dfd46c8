package witness_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
)

const origin = "ledger.example/0123456789abcdef"

func key(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte("test key " + name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func vkey(t testing.TB, name string, kind tlog.KeyType, private ed25519.PrivateKey) tlog.VerifierKey {
	t.Helper()
	public, _ := private.Public().(ed25519.PublicKey)
	k, err := tlog.NewVerifierKey(name, kind, public)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func cosign(t testing.TB, name string, c tlog.Checkpoint) tlog.Cosignature {
	t.Helper()
	s, err := tlog.Cosign(key(name), name, c, 1_700_000_000)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// witnessed is a certificate of one replica, and the signatures of feeder and witnesses.
func witnessed(t testing.TB, witnesses ...string) (*tlog.Certificate, *witness.Signatures) {
	t.Helper()
	c := tlog.Checkpoint{Origin: origin, Size: 7, Root: tlog.LeafHash([]byte("root"))}
	log, err := tlog.SignLog(key("log"), c)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := tlog.NewCertificate(c, log, []tlog.Cosignature{cosign(t, "replica", c)})
	if err != nil {
		t.Fatal(err)
	}
	feeder, err := tlog.SignLog(key("feeder"), c)
	if err != nil {
		t.Fatal(err)
	}
	var cosignatures []tlog.Cosignature
	for _, name := range witnesses {
		cosignatures = append(cosignatures, cosign(t, name, c))
	}
	s, err := witness.New(feeder, cosignatures)
	if err != nil {
		t.Fatal(err)
	}
	return certificate, s
}

// policy has two witnesses of three, as a person writes it.
func policy(t testing.TB) string {
	t.Helper()
	feeder := vkey(t, origin, tlog.LogKey, key("feeder")).String()
	b := "\n# who watches\n\tlog  " + feeder + " https://feeder.example/\r\n"
	for _, name := range []string{"w-2", "w-1", "w-3"} {
		b += fmt.Sprintf("witness %s %s  https://%s.example/witness/ \n", name,
			vkey(t, name, tlog.CosignerKey, key(name)), name)
	}
	return b + "group two 2 w-1 w-2 w-3\nquorum two\n"
}

func TestWhatStandsBehindACertificate(t *testing.T) {
	for _, names := range [][]string{nil, {"w-1"}, {"w-2", "w-1"}} {
		certificate, s := witnessed(t, names...)
		text := s.Behind(certificate.Text())
		certified, cut, err := witness.Cut(text)
		if err != nil || !bytes.Equal(certified, certificate.Text()) || !bytes.Equal(cut.Behind(certified), text) ||
			len(cut.Witnesses) != len(names) {
			t.Errorf("%v: %v, %+v", names, err, cut)
		}
		// A verifier that knows no witnesses refuses the whole, whoever signed.
		if _, err := tlog.ParseCertificate(text); !errors.Is(err, tlog.ErrMalformed) {
			t.Errorf("%v: read as a certificate: %v", names, err)
		}
		// So does one of receipts.
		proof, err := tlog.NewProof([]byte("record"), 0, nil, certificate)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := tlog.ParseProof(s.Behind(proof.Text())); !errors.Is(err, tlog.ErrMalformed) {
			t.Errorf("%v: read as a receipt: %v", names, err)
		}
		if certified, _, err := witness.Cut(s.Behind(proof.Text())); err != nil || !bytes.Equal(certified, proof.Text()) {
			t.Errorf("%v: cut from a receipt: %v", names, err)
		}
	}
	certificate, s := witnessed(t, "w-1", "w-2")
	if certified, none, err := witness.Cut(certificate.Text()); err != nil || none != nil ||
		!bytes.Equal(certified, certificate.Text()) {
		t.Errorf("an ordinary certificate: %v, %v", none, err)
	}
	good := string(s.Behind(certificate.Text()))
	swapped := s.Behind(certificate.Text())
	last := len(s.Witnesses[1].Line()) + 1
	swapped = append(swapped[:len(swapped)-2*last], []byte(s.Witnesses[1].Line()+"\n"+s.Witnesses[0].Line()+"\n")...)
	for name, text := range map[string]string{
		"empty": "", "no empty line": "a\nb\n", "the last line is torn": good[:len(good)-1], "a line too many": good + "\n",
		"not in order": string(swapped), "a third log signature": good + s.Feeder.Line() + "\n",
		"too long": strings.Repeat("a", witness.MaxSize+1),
	} {
		if _, _, err := witness.Cut([]byte(text)); !errors.Is(err, tlog.ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestJudge(t *testing.T) {
	p, err := witness.ParsePolicy(policy(t))
	if err != nil {
		t.Fatal(err)
	}
	if p.URLs["w-2"] != "https://w-2.example/witness" || p.Origin() != origin {
		t.Errorf("%+v", p)
	}
	for name, c := range map[string]struct {
		witnesses []string
		spoil     func(s *witness.Signatures)
		reached   bool
	}{
		"two of three":           {[]string{"w-1", "w-3"}, nil, true},
		"all":                    {[]string{"w-1", "w-2", "w-3"}, nil, true},
		"one":                    {[]string{"w-1"}, nil, false},
		"one and a stranger":     {[]string{"w-1", "w-9"}, nil, false},
		"two and a stranger":     {[]string{"w-1", "w-2", "w-9"}, nil, true},
		"another feeder":         {[]string{"w-1", "w-2"}, func(s *witness.Signatures) { s.Feeder.Bytes[0] ^= 1 }, false},
		"one signature is wrong": {[]string{"w-1", "w-2"}, spoilWitness, false},
		"one time is changed":    {[]string{"w-1", "w-2"}, delay, false},
	} {
		certificate, s := witnessed(t, c.witnesses...)
		if c.spoil != nil {
			c.spoil(s)
		}
		j := p.Judge(signature.Direct{}, certificate.Checkpoint, s)
		if j.Reached != c.reached || len(j.Witnesses) != 3 {
			t.Errorf("%s: %+v", name, j)
		}
		other := certificate.Checkpoint
		other.Root[0] ^= 1
		if j := p.Judge(signature.Direct{}, other, s); j.Fed || j.Reached || j.Witnesses[0].Cosigned {
			t.Errorf("%s, of another tree: %+v", name, j)
		}
	}
}

func spoilWitness(s *witness.Signatures) { s.Witnesses[0].Bytes[9] ^= 1 }

func delay(s *witness.Signatures) { s.Witnesses[1].TimestampUnix++ }

func TestPolicyRefusesWithTheLine(t *testing.T) {
	good := policy(t)
	w1 := vkey(t, "w-1", tlog.CosignerKey, key("w-1")).String()
	for want, text := range map[string]string{
		"no quorum line":                  strings.Replace(good, "quorum", "# quorum", 1),
		"line 7: group two names \"w-4\"": strings.Replace(good, "2 w-1", "2 w-4", 1),
		"line 9":                          good + "quorum two\n",
		"submission prefix":               strings.Replace(good, "https://w-2.example/witness/", "w-2.example", 1),
		"key type 0x02":                   "witness a " + strings.Replace(unknownType, "NAME", "a", 1) + "\n",
		"same public key":                 strings.Replace(good, "group", "witness again "+w1+"\ngroup", 1),
		"at most":                         strings.Repeat("#", tlog.MaxPolicySize+1),
		"quorum \"none\"":                 "quorum none\n",
	} {
		if _, err := witness.ParsePolicy(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want it to say %q", err, want)
		}
	}
}

// unknownType has a key type that this package does not know, with as many bytes as an Ed25519 key.
var unknownType = func() string {
	k := tlog.VerifierKey{Name: "NAME", Type: 2}
	return k.String()
}()

func TestRequestAndAnswer(t *testing.T) {
	certificate, s := witnessed(t, "w-1")
	c := certificate.Checkpoint
	got := string(witness.Request(3, []digest.Digest{c.Root}, c, s.Feeder))
	root := strings.Split(string(c.Body()), "\n")[2]
	if want := "old 3\n" + root + "\n\n" + string(c.Body()) + "\n" + s.Feeder.Line() + "\n"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	k := tlog.Witness{Key: vkey(t, "w-1", tlog.CosignerKey, key("w-1"))}
	line := s.Witnesses[0].Line()
	for text, good := range map[string]bool{
		line + "\n": true, line: true, "\u2014 w-1 AAAA\n" + line + "\n": true, "": false, "nonsense\n": false,
		cosign(t, "w-2", c).Line() + "\n": false, strings.Replace(line, "w-1", "w-3", 1): false,
	} {
		if _, err := new(witness.Policy).Cosigned(signature.Direct{}, []byte(text), k, c); (err == nil) != good {
			t.Errorf("%q: %v", text, err)
		}
	}
	other := c
	other.Size++
	if _, err := new(witness.Policy).Cosigned(signature.Direct{}, []byte(line), k, other); err == nil {
		t.Error("a cosignature of another checkpoint is taken")
	}
	for text, want := range map[string]uint64{"12\n": 12, "0": 0, "": 404, "-1\n": 404, "9223372036854775808\n": 404} {
		if size, err := witness.Size([]byte(text)); (err != nil) != (want == 404) || err == nil && size != want {
			t.Errorf("%q: %d, %v", text, size, err)
		}
	}
}

func FuzzCut(f *testing.F) {
	certificate, s := witnessed(f, "w-1", "w-2")
	f.Add(s.Behind(certificate.Text()))
	f.Add(certificate.Text())
	f.Add([]byte("\n\n\n"))
	f.Add(append(s.Behind(certificate.Text()), newMLDSA(f, "w-1").cosign(f, certificate.Checkpoint).Line()+"\n"...))
	f.Fuzz(func(t *testing.T, text []byte) {
		certified, s, err := witness.Cut(text)
		switch {
		case err != nil:
		case s == nil:
			if !bytes.Equal(certified, text) {
				t.Error("cut without signatures")
			}
		case !bytes.Equal(s.Behind(certified), text):
			t.Errorf("%q is written again as %q", text, s.Behind(certified))
		}
	})
}

func FuzzParsePolicy(f *testing.F) {
	f.Add(policy(f))
	f.Add("quorum none")
	f.Add(policy(f) + "witness pq " + newMLDSA(f, "w-1").vkey + "\n")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := witness.ParsePolicy(text)
		if err != nil {
			return
		}
		again, err := witness.ParsePolicy(string(p.Text()))
		if err != nil || !bytes.Equal(again.Text(), p.Text()) {
			t.Errorf("%q: %v", p.Text(), err)
		}
	})
}

func FuzzCosigned(f *testing.F) {
	certificate, s := witnessed(f, "w-1")
	k := vkey(f, "w-1", tlog.CosignerKey, key("w-1"))
	f.Add([]byte(s.Witnesses[0].Line() + "\n"))
	f.Add([]byte("7\n"))
	f.Fuzz(func(t *testing.T, answer []byte) {
		_, _ = witness.Size(answer)
		var policy witness.Policy
		found, err := policy.Cosigned(signature.Direct{}, answer, tlog.Witness{Key: k}, certificate.Checkpoint)
		if err != nil {
			return
		}
		cosignature, err := tlog.ParseCosignature(found.Line())
		if err != nil || cosignature.Verify(signature.Direct{}, k, certificate.Checkpoint) != nil {
			t.Error("an answer counts that does not verify")
		}
	})
}
