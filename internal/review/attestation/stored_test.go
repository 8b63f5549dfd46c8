package attestation

import (
	"bytes"
	"crypto/x509"
	"slices"
	"testing"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport/linuxudstpm"
)

const (
	endorsementIndex tpm2.TPMHandle = 0x01c00002
	chainIndex       tpm2.TPMHandle = 0x01c00100
)

// store writes data to a new NV index, as the TPM's maker does.
func (b *bench) store(index tpm2.TPMHandle, access tpm2.TPMANV, data []byte) {
	device := must(linuxudstpm.Open(b.Socket))
	access.PPWrite = true
	access.PlatformCreate = true
	public := tpm2.TPMSNVPublic{NVIndex: index, NameAlg: tpm2.TPMAlgSHA256, Attributes: access,
		DataSize: uint16(len(data))}
	must(tpm2.NVDefineSpace{AuthHandle: tpm2.TPMRHPlatform, PublicInfo: tpm2.New2B(public)}.Execute(device))
	handle := tpm2.NamedHandle{Handle: index, Name: *must(tpm2.NVName(&public))}
	offset := 0
	for part := range slices.Chunk(data, 512) {
		must(tpm2.NVWrite{AuthHandle: tpm2.TPMRHPlatform, NVIndex: handle, Offset: uint16(offset),
			Data: tpm2.TPM2BMaxNVBuffer{Buffer: part}}.Execute(device))
		offset += len(part)
	}
}

func (b *bench) erase(index tpm2.TPMHandle) {
	device := must(linuxudstpm.Open(b.Socket))
	handle := tpm2.NamedHandle{Handle: index, Name: must(tpm2.NVReadPublic{NVIndex: index}.Execute(device)).NVName}
	must(tpm2.NVUndefineSpace{AuthHandle: tpm2.TPMRHPlatform, NVIndex: handle}.Execute(device))
}

func TestCertificatesStoredInATPM(t *testing.T) {
	b := newBench(t)
	original := must(x509.ParseCertificate(b.enrol().Chain[0]))
	root := issue(t, nil, authority("root"))
	upper := issue(t, root, authority("upper"))
	lower := issue(t, upper, authority("lower"))
	leaf := issue(t, lower, &x509.Certificate{PublicKey: original.PublicKey, ExtraExtensions: original.Extensions,
		NotAfter: year(9000)})
	b.Makers = []*x509.Certificate{root.Certificate}

	pad := func(data []byte, filler byte) []byte { return slices.Concat(data, bytes.Repeat([]byte{filler}, 99)) }
	readable := tpm2.TPMANV{AuthRead: true, OwnerRead: true, NoDA: true}
	b.erase(endorsementIndex)
	b.store(endorsementIndex, readable, pad(leaf.Raw, 0xff))
	b.store(chainIndex+0x100, readable, root.Raw) // after the last index for chains
	both := slices.Concat(lower.Raw, upper.Raw)
	separate := [][]byte{lower.Raw, upper.Raw}
	for name, c := range map[string]struct {
		access        tpm2.TPMANV
		stored, given [][]byte
	}{
		"concatenated":       {readable, [][]byte{both}, nil},
		"split":              {readable, slices.Collect(slices.Chunk(pad(both, 0xff), 37)), nil},
		"each padded":        {readable, [][]byte{pad(upper.Raw, 0), pad(lower.Raw, 0xff)}, nil},
		"partly given":       {readable, [][]byte{lower.Raw}, [][]byte{upper.Raw}},
		"also given":         {readable, separate, separate},
		"chip's given":       {readable, separate, [][]byte{leaf.Raw}},
		"truncated":          {readable, [][]byte{both[:len(both)-1]}, [][]byte{upper.Raw}},
		"another format":     {readable, [][]byte{[]byte("not X.509")}, separate},
		"only for the owner": {tpm2.TPMANV{OwnerRead: true}, separate, nil},
		"unreadable":         {tpm2.TPMANV{PPRead: true}, separate, separate},
	} {
		t.Run(name, func(t *testing.T) {
			for i, data := range c.stored {
				index := chainIndex + tpm2.TPMHandle(2*i) // with gaps
				b.store(index, c.access, data)
				t.Cleanup(func() { b.erase(index) })
			}
			b.chain = c.given
			f := b.enrol()
			if len(f.Chain) != 3 {
				t.Fatalf("the chain has %d certificates, want 3", len(f.Chain))
			}
			refuses(t, b.Examiner, f, ErrUnanswered.Error()) // so its maker is trusted
		})
	}

	// A stored chain is trusted only through the examiner's list, even if it includes its root.
	b.chain = nil
	b.store(chainIndex, readable, slices.Concat(both, root.Raw))
	f := b.enrol(b.Examiner)
	admits(t, b.Examiner, f, "cannot leave it")
	b.Makers = []*x509.Certificate{issue(t, nil, authority("root")).Certificate}
	refuses(t, b.Examiner, f, ErrMaker.Error())
}
