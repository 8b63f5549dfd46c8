package stamper

import (
	"crypto/tls"
	"encoding/asn1"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/internal/formats/rfc3161"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
)

// options are the settings of one authority. They are in its URL's fragment, which HTTP does not send.
type options struct {
	policy   asn1.ObjectIdentifier // nil for the authority's default
	identity *tls.Certificate      // nil for no client certificate
}

// readOptions parses the fragment "policy=OID&client=FILE" of address, in which both parts are optional.
func readOptions(address *url.URL) (options, error) {
	var o options
	if address.Fragment == "" {
		return o, nil
	}
	for setting := range strings.SplitSeq(address.Fragment, "&") {
		var err error
		name, value, _ := strings.Cut(setting, "=")
		switch {
		case name == "policy" && o.policy == nil:
			o.policy, err = parsePolicy(value)
		case name == "client" && address.Scheme != "https":
			err = errors.New("a client certificate needs a URL with https")
		case name == "client" && o.identity == nil:
			o.identity, err = readIdentity(value)
		default: // not quoted, because it may be the rest of a secret query
			err = errors.New(`the URL has an unknown or repeated setting after "#"; ` +
				`want policy=OID, client=FILE, or both joined by "&"`)
		}
		if err != nil {
			return options{}, err
		}
	}
	return o, nil
}

func parsePolicy(text string) (asn1.ObjectIdentifier, error) {
	malformedErr := fmt.Errorf("the policy is %.60q, want an object identifier such as 0.4.0.2023.1.1", text)
	var policy asn1.ObjectIdentifier
	for part := range strings.SplitSeq(text, ".") {
		number, err := strconv.ParseUint(part, 10, 31)
		if err != nil {
			return nil, malformedErr
		}
		policy = append(policy, int(number))
	}
	if _, err := asn1.Marshal(policy); err != nil {
		return nil, malformedErr
	}
	return policy, nil
}

// readIdentity reads a private file with a client certificate and its key.
func readIdentity(path string) (*tls.Certificate, error) {
	file, err := keyfile.Read(path, keyfile.MaxTLSBytes)
	if err != nil {
		return nil, fmt.Errorf("client certificate: %w", err)
	}
	if err := file.CheckPrivate(); err != nil {
		return nil, err
	}
	identity, err := keyfile.KeyPair(file, file)
	if err != nil {
		return nil, fmt.Errorf("client certificate: %w", err)
	}
	return &identity, nil
}

// addPolicy returns query with the policy, if there is one.
func (o options) addPolicy(query []byte) ([]byte, error) {
	var request rfc3161.Request
	if _, err := asn1.Unmarshal(query, &request); err != nil {
		return nil, err
	}
	request.Policy = o.policy
	return asn1.Marshal(request)
}

// client returns a client like shared that presents the client certificate, if there is one.
func (o options) client(shared *http.Client) (*http.Client, error) {
	if o.identity == nil {
		return shared, nil
	}
	client := *shared
	if client.Transport == nil {
		client.Transport = http.DefaultTransport
	}
	transport, isStandard := client.Transport.(*http.Transport)
	if !isStandard {
		return nil, fmt.Errorf("a client certificate needs an *http.Transport, got %T", client.Transport)
	}
	transport = transport.Clone()
	transport.DisableKeepAlives = true // the client serves one request
	if transport.TLSClientConfig == nil {
		transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	transport.TLSClientConfig.Certificates = []tls.Certificate{*o.identity}
	client.Transport = transport
	return &client, nil
}
