package stamper

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/asn1"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/audit/timestamp"
)

// maxClockSkew bounds the difference between an authority's clock and the feeder's. A stamp that is dated far ahead
// would postpone all later ones.
const maxClockSkew = 10 * time.Minute

// nonceBytes is the length of the random number that ties a response to its request.
const nonceBytes = 8

// askAuthorities asks all authorities at once to time-stamp statement, and updates their counts of failures. Each
// authority contributes either a verified response or an error, in the order of URLs.
func (s *Stamper) askAuthorities(ctx context.Context, statement []byte) (responses [][]byte, errs []error) {
	type result struct {
		response []byte
		err      error
	}
	results := make([]result, len(s.URLs))
	var wait sync.WaitGroup
	for i, address := range s.URLs {
		wait.Go(func() {
			results[i].response, results[i].err = s.askAuthority(ctx, address, statement)
		})
	}
	wait.Wait()

	for i, address := range s.URLs {
		if err := results[i].err; err != nil {
			s.authorityFailures[i]++
			errs = append(errs, fmt.Errorf("%s%s: %w", address.Host, address.Path, err))
			continue
		}
		s.authorityFailures[i] = 0
		responses = append(responses, results[i].response)
	}
	return responses, errs
}

// askAuthority returns the verified response of the authority at address.
func (s *Stamper) askAuthority(ctx context.Context, address *url.URL, statement []byte) ([]byte, error) {
	settings, err := readOptions(address) // each time, so that a renewed client certificate needs no restart
	if err != nil {
		return nil, err
	}
	client, err := settings.client(s.HTTP)
	if err != nil {
		return nil, err
	}
	nonce := newNonce()
	query, err := timestamp.Request(statement, s.hash(), nonce)
	if err != nil {
		return nil, err
	}
	query, err = settings.addPolicy(query)
	if err != nil {
		return nil, err
	}
	response, err := post(ctx, client, address, query)
	if err != nil {
		return nil, err
	}
	if err := s.checkResponse(statement, response, nonce, settings.policy); err != nil {
		return nil, err
	}
	return response, nil
}

func newNonce() *big.Int {
	var random [nonceBytes]byte
	rand.Read(random[:])
	return new(big.Int).SetBytes(random[:])
}

// post sends query over HTTP (RFC 3161, section 3.4), and returns the body of the reply.
func post(ctx context.Context, client *http.Client, address *url.URL, query []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address.String(), bytes.NewReader(query))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/timestamp-query")
	reply, err := client.Do(request)
	if err != nil {
		return nil, withoutURL(err)
	}
	defer reply.Body.Close() // the body is only read
	succeeded := http.StatusOK <= reply.StatusCode && reply.StatusCode < http.StatusMultipleChoices
	if !succeeded {
		return nil, fmt.Errorf("the authority returned %d %s; check its URL and your account",
			reply.StatusCode, http.StatusText(reply.StatusCode))
	}
	// The extra byte lets timestamp.Parse recognise a response that is too long.
	return io.ReadAll(io.LimitReader(reply.Body, renewal.MaxResponseBytes+1))
}

// withoutURL removes the URL from an HTTP client's error, because the URL's query may have a secret.
func withoutURL(err error) error {
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		return urlErr.Err
	}
	return err
}

// checkResponse checks that a trusted authority has just signed response, for statement, nonce and any policy.
func (s *Stamper) checkResponse(statement, response []byte, nonce *big.Int, policy asn1.ObjectIdentifier) error {
	token, err := timestamp.Parse(statement, response)
	if err != nil {
		return err
	}
	if token.Nonce == nil {
		return errors.New("the token lacks the request's nonce")
	}
	if token.Nonce.Cmp(nonce) != 0 {
		return fmt.Errorf("the token has the nonce %.40s, but the request had %d", token.Nonce.String(), nonce)
	}
	if policy != nil && !token.Policy.Equal(policy) {
		return fmt.Errorf("the token has the policy %.100s, but the request had %s", token.Policy, policy)
	}
	if time.Since(token.Date).Abs() > maxClockSkew {
		return fmt.Errorf("the token is dated %s, but this machine's time is %s; check both clocks",
			token.Date.Format(time.RFC3339), time.Now().UTC().Format(time.RFC3339))
	}
	if _, _, _, err := s.Authorities.Verify(statement, response); err != nil {
		return fmt.Errorf("%w; check the file of authorities", err)
	}
	return nil
}
