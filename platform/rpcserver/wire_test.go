package rpcserver

import (
	"bytes"
	"compress/gzip"
	"io"
	"slices"
	"testing"

	"golang.org/x/net/http2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
)

// FuzzExpand checks that expand agrees with the standard library, and announces all that it expands.
func FuzzExpand(f *testing.F) {
	const limit = 1000
	compress := func(size int) []byte {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		w.Write(make([]byte, size))
		w.Close()
		return b.Bytes()
	}
	for _, sizes := range [][]int{{0}, {limit}, {limit + 1}, {limit - 1, 1}, {limit, 0}, {limit, 1}, {1, limit}} {
		var files []byte
		for _, size := range sizes {
			files = append(files, compress(size)...)
		}
		f.Add(files)
		f.Add(files[:len(files)-1])
	}
	f.Fuzz(func(t *testing.T, compressed []byte) {
		if !isCompressed(compressed) {
			return
		}
		announced := 1 // one more byte shows that a size is exceeded
		got, err := expand(compressed, limit, func(size int) error {
			announced += size
			return nil
		})
		var want []byte
		r, wantErr := gzip.NewReader(bytes.NewReader(compressed))
		if wantErr == nil {
			want, wantErr = io.ReadAll(io.LimitReader(r, limit+1))
		}
		switch {
		case wantErr != nil || hasReservedFlags(compressed):
			if len(got) > limit || (err != nil && reason.Of(err) == "") {
				t.Fatalf("invalid gzip: got %d bytes and %v", len(got), err)
			}
		case len(want) > limit:
			if err == nil {
				t.Fatal("expanded beyond the limit")
			}
		case err != nil || !bytes.Equal(got, want) || announced < len(got):
			t.Fatalf("got %d bytes and %v after announcing %d, want %d bytes", len(got), err, announced, len(want))
		}
	})
}

// hasReservedFlags reports whether a header of a gzip file may have a reserved flag. RFC 1952, section 2.3.1.2,
// requires an error for that, but the standard library ignores it.
func hasReservedFlags(compressed []byte) bool {
	const reserved = 0xe0
	for _, afterMagic := range bytes.Split(compressed, []byte("\x1f\x8b\x08"))[1:] {
		if len(afterMagic) > 0 && afterMagic[0]&reserved != 0 {
			return true
		}
	}
	return false
}

// listed returns the number of elements in all lists of a decoded message.
func listed(m protoreflect.Message) (n int) {
	for field, value := range m.Range {
		switch {
		case field.IsList():
			n += value.List().Len()
		case field.Message() != nil:
			n += listed(value.Message())
		}
	}
	return n
}

// FuzzElementCounter checks that the counter accepts every small message that decodes, and misses no element.
func FuzzElementCounter(f *testing.F) {
	requests := []proto.Message{
		&ledgerv1.ListEventsRequest{PageToken: "a", Indices: []uint64{1, 300, 1 << 60}},
		&ledgerv1.GetRegisterProofRequest{Ranges: []*ledgerv1.KeyRange{{From: []byte("a")}, {}}},
		&replicav1.ForwardRequest{Submit: &ledgerv1.SubmitRequest{Records: [][]byte{{1}, {}}}},
	}
	for _, request := range requests {
		wire, err := proto.Marshal(request)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(wire)
	}
	f.Add([]byte{0x20, 1, 0x22, 1, 2, 0x7b, 0x08, 1, 0x7c}) // a list that is only partly packed, and a group
	f.Fuzz(func(t *testing.T, wire []byte) {
		for _, request := range requests {
			decoded := request.ProtoReflect().New()
			counter := elementCounter{maxTextBytes: len(wire)}
			err := counter.count(wire, decoded.Descriptor())
			if proto.Unmarshal(wire, decoded.Interface()) != nil || counter.elements > maxElements {
				continue
			}
			if err != nil || counter.elements < listed(decoded) {
				t.Fatalf("counted %d elements of %d: %v", counter.elements, listed(decoded), err)
			}
		}
	})
}

// FuzzFrameScanner checks that the frames do not depend on how the bytes are split into reads.
func FuzzFrameScanner(f *testing.F) {
	var frames bytes.Buffer
	framer := http2.NewFramer(&frames, nil)
	framer.WriteSettings()
	framer.WriteData(1, true, make([]byte, 300))
	framer.WriteRSTStream(1, http2.ErrCodeCancel)
	f.Add(frames.Bytes(), uint8(0))
	f.Add(frames.Bytes(), uint8(9))
	f.Fuzz(func(t *testing.T, wire []byte, size uint8) {
		var want, got []frame
		for rest := wire; len(rest) >= frameHeaderBytes; {
			h, _ := http2.ReadFrameHeader(bytes.NewReader(rest))
			want = append(want, frame{length: int(h.Length), kind: byte(h.Type), flags: byte(h.Flags), stream: h.StreamID})
			rest = rest[min(len(rest), frameHeaderBytes+int(h.Length)):]
		}
		var scanner frameScanner
		for part := range slices.Chunk(wire, int(size)+1) {
			scanner.scan(part, func(f frame) { got = append(got, f) })
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}

func TestEveryEndOfACallReleasesItsBytes(t *testing.T) {
	calls := newOpenCalls()
	calls.received([]byte(http2.ClientPreface))
	client := http2.NewFramer(writerFunc(func(p []byte) { calls.received(p) }), nil)
	server := http2.NewFramer(writerFunc(calls.sent), nil)
	ends := []func(stream uint32){
		func(stream uint32) { client.WriteRSTStream(stream, http2.ErrCodeCancel) },
		func(stream uint32) { server.WriteRSTStream(stream, http2.ErrCodeRefusedStream) },
		func(stream uint32) { server.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, EndStream: true}) },
	}
	for i, end := range ends {
		stream := uint32(2*i + 1)
		client.WriteHeaders(http2.HeadersFrameParam{StreamID: stream})
		client.WriteData(stream, false, []byte{0})
		server.WriteHeaders(http2.HeadersFrameParam{StreamID: stream})
		if calls.total < 100 {
			t.Errorf("end %d: an open call's frame of one byte counts %d, want its cost in memory", i, calls.total)
		}
		end(stream)
		client.WriteData(stream, false, []byte{0}) // was in flight
		if calls.total != 0 || len(calls.bytes) != 0 {
			t.Errorf("end %d: %d bytes of %d calls remain", i, calls.total, len(calls.bytes))
		}
	}
}

type writerFunc func([]byte)

func (w writerFunc) Write(p []byte) (int, error) {
	w(p)
	return len(p), nil
}
