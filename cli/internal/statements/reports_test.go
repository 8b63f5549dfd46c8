package statements

import (
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"os"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
	"github.com/lacre-metrology/lacre/internal/review/attestation"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/meter/enrolment"
	"github.com/lacre-metrology/lacre/operate/batch"
)

func TestAnOldStatementExcusesExpiryOnlyForAReader(t *testing.T) {
	t.Chdir(t.TempDir())
	issued := time.Date(2010, 1, 1, 0, 0, 0, 0, time.UTC)
	key := testrand.Ed25519(t)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: issued, NotAfter: issued.AddDate(10, 0, 0)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	f := &enrolment.File{MeterID: "car", Chain: [][]byte{der}}
	if err := errors.Join(err, f.Sign(key)); err != nil {
		t.Fatal(err)
	}
	certificate, err := record.WithReport("1", digest.Plain(f.Encode()))
	err = errors.Join(err, os.WriteFile("makers", der, 0o600), os.WriteFile("enrolment.json", f.Encode(), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	payload := wire.MustEncode(&recordv1.MeterRegistration{MeterId: f.MeterID, Key: f.Key,
		Header:       &recordv1.StatementHeader{NetworkId: f.NetworkID[:], IssuedAtUnixNano: issued.UnixNano()},
		Verification: &recordv1.Verification{Certificate: certificate}})
	file := drafting.File{Batch: batch.Batch{{PayloadType: record.TypeMeterRegistration, Payload: payload}}}

	app := &base.App{Err: io.Discard}
	trust := enrolling.Trust{Makers: "makers"}
	if err := reviewReports(app, file, trust); err != nil {
		t.Errorf("a reader: %v", err)
	}
	if err := checkReports(app, file, trust); !errors.Is(err, attestation.ErrExpired) {
		t.Errorf("a signer: got %v, want %v", err, attestation.ErrExpired)
	}
	trust.AcceptExpired = true
	if err := checkReports(app, file, trust); err != nil {
		t.Errorf("a signer who accepts expiry: %v", err)
	}
}
