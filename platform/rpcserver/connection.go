package rpcserver

// gRPC has one size limit for all callers, which applies to each call separately. This file bounds what the open calls
// of an anonymous connection have sent in total. It reads only the headers of HTTP/2 frames (RFC 9113, section 4.1).

import (
	"encoding/binary"
	"net"
	"sync"

	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// maxAnonymousConnectionBytes limits the memory for the requests of an anonymous connection's open calls. It fits two
// messages of maxAnonymousBytes. A call that has ended counts no longer, so a connection can last for ever.
const maxAnonymousConnectionBytes = 32 << 20

// Constants of HTTP/2.
const (
	prefaceBytes     = 24 // what a client sends before its first frame
	frameHeaderBytes = 9
	maxFrameBytes    = 16 << 10 // gRPC accepts no longer frame

	dataFrame     = 0
	headersFrame  = 1
	resetFrame    = 3
	endStreamFlag = 1
)

// boundedCredentials wraps every connection after its TLS handshake.
type boundedCredentials struct {
	credentials.TransportCredentials
	server *Server
}

func (b boundedCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secured, info, err := b.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return nil, nil, err
	}
	c := &connection{Conn: secured, server: b.server, calls: newOpenCalls()}
	if tlsInfo, ok := info.(credentials.TLSInfo); ok {
		c.spki, c.shown = identity.PeerSPKI(tlsInfo.State)
	}
	return c, info, nil
}

func (b boundedCredentials) Clone() credentials.TransportCredentials {
	return boundedCredentials{b.TransportCredentials.Clone(), b.server}
}

// connection fails when its caller is anonymous and exceeds maxAnonymousConnectionBytes. It looks up the caller only
// then, because a key can be registered or revoked while the connection is open.
type connection struct {
	net.Conn
	server *Server
	spki   identity.SPKI
	shown  bool
	calls  *openCalls
}

func (c *connection) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.calls.received(p[:n]) <= maxAnonymousConnectionBytes {
		return n, err
	}
	if holder(c.server.options.Registry, c.spki, c.shown).Role != identity.RolePublic {
		c.calls.restart()
		return n, err
	}
	refusal := reason.New(reason.TooLarge, "the open calls of a caller without a registered key have sent more "+
		"than %d bytes", maxAnonymousConnectionBytes)
	c.server.refused.WithLabelValues(string(reason.TooLarge)).Inc()
	c.server.options.Logger.Warn("connection closed", "error", refusal)
	return 0, refusal
}

func (c *connection) Write(p []byte) (int, error) {
	c.calls.sent(p) // before the caller can learn that a call has ended
	return c.Conn.Write(p)
}

// openCalls counts the request bytes of a connection's open calls. It is safe for concurrent use.
type openCalls struct {
	mu      sync.Mutex // guards the rest
	in, out frameScanner
	bytes   map[uint32]int // by stream identifier
	total   int
}

func newOpenCalls() *openCalls {
	return &openCalls{in: frameScanner{skip: prefaceBytes}, bytes: make(map[uint32]int)}
}

// received takes the next bytes from the caller, and returns the total of the open calls.
func (o *openCalls) received(p []byte) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.in.scan(p, func(f frame) {
		_, open := o.bytes[f.stream]
		switch {
		case f.kind == headersFrame && !open:
			o.bytes[f.stream] = 0
		case f.kind == dataFrame && open:
			o.bytes[f.stream] += f.memory()
			o.total += f.memory()
		case f.kind == resetFrame:
			o.end(f.stream)
		}
	})
	return o.total
}

// sent takes the next bytes from the server, which ends a call with its trailers or with a reset.
func (o *openCalls) sent(p []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.out.scan(p, func(f frame) {
		trailers := f.kind == headersFrame && f.flags&endStreamFlag != 0
		if trailers || f.kind == resetFrame {
			o.end(f.stream)
		}
	})
}

func (o *openCalls) end(stream uint32) {
	o.total -= o.bytes[stream]
	delete(o.bytes, stream)
}

// restart sets the count of every open call to zero.
func (o *openCalls) restart() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for stream := range o.bytes {
		o.bytes[stream] = 0
	}
	o.total = 0
}

// frame is the header of an HTTP/2 frame.
type frame struct {
	length      int
	kind, flags byte
	stream      uint32
}

// memory estimates what gRPC allocates for a data frame. It keeps each one in a separate buffer, which is up to four
// times as long as the frame.
func (f frame) memory() int {
	const overheadBytes = 256
	return min(4*f.length+overheadBytes, maxFrameBytes)
}

// frameScanner finds the frames in one direction of a connection.
type frameScanner struct {
	header [frameHeaderBytes]byte
	filled int // bytes of header that have arrived
	skip   int // bytes until the next header
}

// scan takes the next bytes, and calls found for each header that they complete.
func (s *frameScanner) scan(p []byte, found func(frame)) {
	for len(p) > s.skip {
		p = p[s.skip:]
		s.skip = 0
		copied := copy(s.header[s.filled:], p)
		p = p[copied:]
		s.filled += copied
		if s.filled < frameHeaderBytes {
			return
		}
		f := frame{
			length: int(binary.BigEndian.Uint32(s.header[:]) >> 8),
			kind:   s.header[3],
			flags:  s.header[4],
			stream: binary.BigEndian.Uint32(s.header[5:]) &^ (1 << 31), // without the reserved bit
		}
		s.filled = 0
		s.skip = f.length
		found(f)
	}
	s.skip -= len(p)
}
