package client

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/view"
)

// A Cursor is a position in the sequence of Follow, FollowAll or CatchUp. The empty cursor is the beginning of the
// ledger, and Client.Now returns one for its end.
//
// It is opaque ASCII text of about 500 bytes, plus about 45 for each gap in a followed meter's counters. It works on
// any replica and with later releases, but only for its network and its selection of measurements.
type Cursor string

// DroppedError reports that the ledger no longer contains a measurement that was delivered up to the cursor, because a
// recovery dropped its block. Its reason is UNKNOWN_BLOCK.
//
// Withdraw the measurements with an Index of From or more. Then resume from the newest cursor that precedes all of
// them, or from the beginning. A cursor from Client.Now gives this error if the block that it names was dropped.
type DroppedError struct {
	From uint64 // 0 if the client cannot tell where the histories part
}

// Error implements error.
func (e *DroppedError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the error for reason.Of.
func (e *DroppedError) Unwrap() error {
	return reason.New(reason.UnknownBlock, "the cursor belongs to a history that the ledger has dropped, as in a "+
		"recovery: withdraw the measurements from record %d on, and resume from a cursor before them", e.From)
}

const (
	cursorPrefix   = "lacre1."
	maxCursorBytes = 16 << 20
	maxCounter     = math.MaxUint64 - 1 // measurements.Counters adds 1 to a counter
)

// position is the content of a cursor.
type position struct {
	Network digest.Digest `json:"network"`
	Meter   string        `json:"meter,omitempty"` // empty for all meters

	// The following fields describe the delivered measurement with the highest index, or the header of the block at
	// which Client.Now began. Leaf is zero if there is neither.
	Index          uint64        `json:"index"`
	Leaf           digest.Digest `json:"leaf"`
	Config         digest.Digest `json:"config"`               // the configuration that the measurement names
	ConfigUnixNano int64         `json:"issued"`               // when that configuration was issued
	Recoveries     int           `json:"recoveries,omitempty"` // how many there were up to that configuration

	Height   uint64                `json:"height,omitempty"`   // for all meters: the block of that measurement
	Counters measurements.Counters `json:"counters,omitempty"` // for one meter: all delivered counters
}

func (p *position) started() bool { return !p.Leaf.IsZero() }

// moveTo makes a leaf the one with the highest index. config is the configuration in force at that index.
func (p *position) moveTo(h *governance.History, index uint64, leaf []byte, config digest.Digest) error {
	at := indexOfConfig(h, config)
	if at < 0 {
		return view.Behind("record %d names configuration %s, which it does not list", index, config.Short())
	}
	p.Index = index
	p.Leaf = tlog.LeafHash(leaf)
	p.Config = config
	p.ConfigUnixNano = h.Configurations[at].Message.GetHeader().GetIssuedAtUnixNano()
	p.Recoveries = len(recoveriesIn(h.Configurations[:at+1]))
	return nil
}

// encode returns the cursor. The checksum reveals damage in storage, which could otherwise skip measurements.
func (p *position) encode() (Cursor, error) {
	content, err := json.Marshal(p)
	if err != nil {
		return "", fmt.Errorf("encode the cursor: %w", err)
	}
	body := base64.RawURLEncoding.EncodeToString(content)
	return Cursor(fmt.Sprintf("%s%s.%08x", cursorPrefix, body, crc32.ChecksumIEEE(content))), nil
}

// decode returns the position of a cursor that encode has produced.
func (c Cursor) decode() (*position, error) {
	malformedErr := reason.New(reason.Malformed, "the cursor %.40q is damaged, or is not from this package: store "+
		"Measurement.Cursor unchanged", c)
	if len(c) > maxCursorBytes {
		return nil, malformedErr
	}
	body, _, _ := strings.Cut(strings.TrimPrefix(string(c), cursorPrefix), ".")
	content, err := base64.RawURLEncoding.DecodeString(body)
	p := new(position)
	if err != nil || json.Unmarshal(content, p) != nil {
		return nil, malformedErr
	}
	if again, err := p.encode(); err != nil || again != c || !p.started() {
		return nil, malformedErr
	}

	next := uint64(1)
	for _, span := range p.Counters {
		if span.First < next || span.Last < span.First || span.Last > maxCounter {
			return nil, malformedErr
		}
		next = span.Last + 1
	}
	return p, nil
}

// resume returns the position of a cursor in a network's measurements of a meter, or of all meters if meter is empty.
func (c Cursor) resume(network digest.Digest, meter string) (*position, error) {
	if c == "" {
		return &position{Network: network, Meter: meter}, nil
	}
	p, err := c.decode()
	switch {
	case err != nil:
		return nil, err
	case p.Network != network:
		return nil, reason.New(reason.WrongNetwork, "the cursor is for network %s, not %s", p.Network.Short(),
			network.Short())
	case p.Meter != meter:
		return nil, reason.New(reason.Malformed, "the cursor follows %s, not %s: keep a separate cursor for each",
			selection(p.Meter), selection(meter))
	}
	return p, nil
}

func selection(meter string) string {
	if meter == "" {
		return "all meters"
	}
	return fmt.Sprintf("meter %.80q", meter)
}

// checkHistory returns a *DroppedError if the configurations show that a recovery dropped the position, and the error
// of a replica that is behind if they do not reach it. The length of the ledger plays no part: a shorter ledger may be
// behind, and a longer one may be another history.
func (p *position) checkHistory(h *governance.History) error {
	if !p.started() {
		return nil
	}
	if at := indexOfConfig(h, p.Config); at >= 0 {
		// The measurement names the configuration in force at its index, so no successor can precede it.
		if later := h.Configurations[at+1:]; len(later) > 0 && later[0].Index <= p.Index {
			return &DroppedError{From: firstDropped(later[0])}
		}
		return nil
	}

	// A recovery may have dropped the configuration too. Their number reveals it whatever the signers' clocks said, and
	// the date reveals one that has replaced another. An earlier recovery could be the parting point.
	known := recoveriesIn(h.Configurations)
	for i, c := range known {
		if i >= p.Recoveries || c.Message.GetHeader().GetIssuedAtUnixNano() > p.ConfigUnixNano {
			return &DroppedError{From: min(known[0].Index, p.Index)}
		}
	}
	return view.Behind("it lacks configuration %s, which the cursor names", p.Config.Short())
}

// firstDropped returns the index from which a configuration has replaced records, or 0 if it is not a recovery.
func firstDropped(c governance.Configuration) uint64 {
	if !isRecovery(c) {
		return 0
	}
	return c.Index
}

func isRecovery(c governance.Configuration) bool { return c.Message.GetRecovery() != nil }

func recoveriesIn(all []governance.Configuration) []governance.Configuration {
	return slices.DeleteFunc(slices.Clone(all), func(c governance.Configuration) bool { return !isRecovery(c) })
}

func indexOfConfig(h *governance.History, config digest.Digest) int {
	return slices.IndexFunc(h.Configurations, func(c governance.Configuration) bool { return c.Digest == config })
}
