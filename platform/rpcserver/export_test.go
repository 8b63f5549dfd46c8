package rpcserver

import "golang.org/x/time/rate"

// Limits for the tests of package rpcserver_test.
const (
	MaxElements                 = maxElements
	MaxAnonymousBytes           = maxAnonymousBytes
	MaxAnonymousTextBytes       = maxAnonymousTextBytes
	MaxAnonymousConnectionBytes = maxAnonymousConnectionBytes
)

// Heavy returns the limiter that paces heavy anonymous messages.
func (s *Server) Heavy() *rate.Limiter { return s.heavy }
