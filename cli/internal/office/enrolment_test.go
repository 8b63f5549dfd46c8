package office

import (
	"crypto/x509"
	"math/big"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
	"github.com/lacre-metrology/lacre/internal/testing/swtpmtest"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/meter/enrolment"
	"github.com/lacre-metrology/lacre/meter/tpm"
)

func (e *examiner) unsignedEnrolment(id string) *enrolment.File {
	f := &enrolment.File{MeterID: id, TLSSPKI: digest.Plain([]byte(id))}
	check(e.t, f.NetworkID.UnmarshalText([]byte(e.Desk.NetworkID)))
	return f
}

func attach(f *enrolment.File) string { return "enrolment@e.json=" + string(f.Encode()) }

func TestEverySignerChecksTheEnrolment(t *testing.T) {
	chip, err := swtpmtest.Start(t)
	check(t, err)
	key, err := tpm.Generate(chip.Socket, filepath.Join(t.TempDir(), "key.pem"))
	check(t, err)
	inbox := t.TempDir()
	author, second, third := start(t, inbox), start(t, inbox), start(t, inbox)
	f := author.unsignedEnrolment("chipped")
	check(t, key.Enrol(f))
	author.do("start the office with --makers", "form/challenge", attach(f))
	var challenges []*enrolment.Challenge
	for _, e := range []*examiner{author, second, third} {
		trust := enrolling.Trust{Makers: chip.Issuer, Secret: filepath.Join(t.TempDir(), "secret")}
		e.Examiner, err = trust.Challenger()
		check(t, err)
		link := regexp.MustCompile(`document/\w+`).FindString(e.do("Save the", "form/challenge", attach(f)).body)
		c, err := enrolment.ParseChallenge([]byte(e.do("blob", link).body))
		check(t, err)
		challenges = append(challenges, c)
	}
	for want, value := range map[string]string{"only claims to be in a TPM": "seal=1", "not other": "meter=other",
		"Leave both key fields empty": "public-key=00"} {
		author.do(want, "form/register", value, "meter=chipped", "certificate=1", "from=x", "until=x",
			"spacing=2000", attach(f))
	}

	check(t, key.Enrol(f, challenges[:2]...))
	report := "<p>a laboratory's certificate"
	draft := author.registration("chipped", attach(f), "report@r.html="+report)
	author.do("cannot leave it", draft.path)
	author.do("Put in the inbox", draft.path, "action=save", "key=0", "share=yes")
	review := second.do("cannot leave it", second.firstInInbox().path)
	second.do("its verdict and its meter were not checked", review.path)
	for i, want := range []string{digest.Plain(f.Encode()).String(), report, string(f.Encode())} {
		second.do(want, reportLink.FindAllString(review.body, -1)[i])
	}
	_, card, _ := strings.Cut(second.do("não pode sair dele", review.path+"?lang=pt-BR").body, `id="reports"`)
	if card, _, _ = strings.Cut(card, "</section>"); strings.Contains(card, `lang="en"`) {
		t.Errorf("not translated: %s", card)
	}
	if page := third.do("only claims", third.firstInInbox().path); strings.Contains(page.body, "cannot leave") {
		t.Error("a signer relies on another signer's challenge")
	}
	author.do(recorded, draft.path, "action=sign", "key=0")
}

func TestAnExpiredChipNeedsConsent(t *testing.T) {
	key := testrand.Ed25519(t)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Unix(1e9, 0)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	check(t, err)
	e := start(t, t.TempDir())
	e.Examiner.Makers, err = x509.ParseCertificates(der)
	check(t, err)
	f := e.unsignedEnrolment("aged")
	f.Chain = [][]byte{der}
	check(t, f.Sign(key))
	e.do("start the office with --accept-expired", "form/register", "seal=1", "meter=aged", "certificate=1", "from=x",
		"until=x", "spacing=2000", attach(f))

	e.Examiner.AcceptExpired = true
	e.do("o certificado do chip expirou em", e.registration("aged", attach(f)).path+"?lang=pt-BR")
}

func TestEnrolmentOfAnotherKeyIsNotSigned(t *testing.T) {
	e := start(t, t.TempDir())
	f := e.unsignedEnrolment("swapped")
	check(t, f.Sign(testrand.Ed25519(t)))
	draft := e.registration("swapped", "report@r="+string(f.Encode()))
	page := e.do("the enrolment is for key", draft.path, "action=sign", "key=0")
	if strings.Contains(page.body, `id="sign"`) || len(e.inboxFiles()) > 0 {
		t.Error("the registration can be signed")
	}
	e.do(recorded, e.registration("swapped", attach(f)).path, "action=sign", "key=0")

	e.do(recorded, e.do("Review", "form/key-compromised", "meter=swapped").path, "action=sign", "key=0")
	f.TLSSPKI = digest.Zero
	check(t, f.Sign(testrand.Ed25519(t)))
	now := time.Now().UTC()
	draft = e.do("nothing shows where", "form/resealed", "meter=swapped", "seal=2", "certificate=C/swapped-2",
		"from="+now.Format(time.RFC3339Nano), "until="+now.AddDate(1, 0, 0).Format(time.DateOnly), attach(f))
	e.do(recorded, draft.path, "action=sign", "key=0")
}
