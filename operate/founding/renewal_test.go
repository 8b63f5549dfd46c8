//go:build unix

package founding

import (
	"bytes"
	"errors"
	"os"
	"testing"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/safepath/safepathtest"
	"github.com/lacre-metrology/lacre/platform/identity"
)

func preparedRenewal(t *testing.T) *Renewal {
	t.Helper()
	o := initialised(t, "county", recordv1.Role_ROLE_ENDORSER)
	r, err := NewRenewal(o.dir, listOf(t, o)[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := r.Prepare(Offline{}, testTime); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRenewalInstallsWhatItValidated(t *testing.T) {
	for from, to := range map[string]string{"tls.next.pem": "tls.pem", "tls.next.crt": "tls.crt"} {
		r := preparedRenewal(t)
		prepared, err := os.ReadFile(r.prepared(from))
		if err := errors.Join(err, os.WriteFile(r.prepared(from), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		installErr := r.Install() // its last step fails, because the organisation has joined no network
		if got, err := os.ReadFile(r.path(to)); err != nil || !bytes.Equal(got, prepared) {
			t.Errorf("%s is not the prepared file: %v", to, errors.Join(err, installErr))
		}
	}
}

func TestRenewalRefusesAServicesLink(t *testing.T) {
	for _, name := range []string{nextTLSFiles.Key, nextTLSFiles.Certificate} {
		r := preparedRenewal(t)
		link := r.prepared(name)
		err := errors.Join(os.Rename(link, r.prepared("other")), os.Symlink("other", link))
		if err != nil {
			t.Fatal(err)
		}
		safepathtest.SetOwner(t, link, os.Geteuid()+1)
		_, _, err = r.Prepare(Offline{}, testTime)
		want(t, name, err, "symbolic link")
	}
}

func TestANodesUserCannotChooseTheNextKey(t *testing.T) {
	r := preparedRenewal(t)
	planted := r.spki
	for _, name := range []string{nextTLSFiles.Key, nextTLSFiles.Certificate} {
		if err := os.Rename(r.prepared(name), r.path(name)); err != nil {
			t.Fatal(err)
		}
	}
	if installed, err := r.InstallLeftover(identity.SPKI{1}); installed || err != nil {
		t.Errorf("a key that is not registered was installed: %v", err)
	}
	if spki, resumed, err := r.Prepare(Offline{}, testTime); spki == planted || resumed || err != nil {
		t.Errorf("the renewal continues with the key in the node's directory: %v", err)
	}
}
