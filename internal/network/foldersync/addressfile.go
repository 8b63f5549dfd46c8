package foldersync

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"regexp"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// addressFileType is the media type of an address file's payload.
const addressFileType = "application/vnd.lacre.addresses.v1+json"

// An addressFile is an organisation's address book in a shared folder, signed by the organisation's nodes
// (docs/adr/0061). It leads a new machine to the network, and shows which nodes the organisation knows.
type addressFile struct {
	Organisation string        `json:"organisation"`
	Book         founding.Book `json:"book"`
	Genesis      []byte        `json:"genesis"`

	signed *envelope.Envelope
}

// hostAndPort matches an address that is safe to print and to dial.
var hostAndPort = regexp.MustCompile(`^([\w.-]{1,253}|\[[\w:.%-]{2,64}\]):\d{1,5}$`)

// parseAddressFile parses an address file. It does not verify the signatures; see [ledgerView.isAuthentic].
func parseAddressFile(text []byte) (*addressFile, error) {
	signed, err := signedfile.Parse(text)
	if err != nil {
		return nil, err
	}
	if signed.PayloadType != addressFileType {
		return nil, errors.New("not an address file")
	}
	file := &addressFile{signed: signed}
	if err := filelimit.UnmarshalJSON(signed.Payload, file); err != nil {
		return nil, err
	}
	for _, node := range file.Book.Nodes {
		if err := record.CheckID(node.ID); err != nil {
			return nil, err
		}
		if !hostAndPort.MatchString(node.Address) {
			return nil, fmt.Errorf("the address of %s is not HOST:PORT", node.ID)
		}
		if node.RaftAddress != "" && !hostAndPort.MatchString(node.RaftAddress) {
			return nil, fmt.Errorf("the ordering address of %s is not HOST:PORT", node.ID)
		}
	}
	return file, nil
}

// publishAddresses publishes the address file of dir. The same address book always gives the same file. A directory
// without a network, or without a node whose key the user can read, has no address file.
func (f *SharedFolder) publishAddresses(dir *organisationDir) error {
	if !dir.hasNetwork() {
		return nil
	}
	book, err := founding.ReadBook(dir.path)
	if err != nil {
		return err
	}
	genesis, err := founding.ReadFile(dir.pathOf(founding.GenesisFile))
	if err != nil {
		return err
	}
	payload, err := json.Marshal(addressFile{Organisation: dir.organisation(), Book: *book, Genesis: genesis})
	if err != nil {
		return err
	}

	// Every local node signs, because some of them may not be registered yet, or may end soon.
	signed := &envelope.Envelope{PayloadType: addressFileType, Payload: payload}
	for _, node := range book.Nodes {
		path := dir.nodeFile(node.ID, "signing.pem")
		key, err := identity.ReadKey(path)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			continue
		}
		if err != nil {
			return err
		}
		if err := signers.Sign(nil, signed, path, key); err != nil {
			return err
		}
	}
	if len(signed.Signatures) == 0 {
		return nil
	}
	return f.publishSigned(dir.organisation()+".addresses", signed)
}
