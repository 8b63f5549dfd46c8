package identity

import (
	"context"
	"log/slog"
	"os"
	"time"
)

// rereadInterval is how often Run checks for renewed files.
const rereadInterval = 10 * time.Second

// stamp is used to detect that a file has changed. It is zero if os.Stat fails.
type stamp struct {
	at   time.Time
	size int64
}

func (f files) stamps() (s [4]stamp) {
	for i, path := range []string{f.first.Key, f.first.Certificate, f.p256.Key, f.p256.Certificate} {
		if info, err := os.Stat(path); err == nil {
			s[i] = stamp{info.ModTime(), info.Size()}
		}
	}
	return s
}

// NotAfter returns the expiry time of the node's certificate, or the earlier one if the node has two. The network
// ignores expiry (rule N1), but third-party TLS tools do not.
func (n *Node) NotAfter() time.Time { return n.shown.Load().notAfter() }

func (s *shown) notAfter() time.Time {
	if s.p256 != nil && s.p256.Leaf.NotAfter.Before(s.certificate.Leaf.NotAfter) {
		return s.p256.Leaf.NotAfter
	}
	return s.certificate.Leaf.NotAfter
}

// Changed returns a channel that is closed when the node's key changes. Connections that presented the old key then
// no longer identify this node.
func (n *Node) Changed() <-chan struct{} { return *n.changed.Load() }

// Run reloads the node's files whenever they change, and warns 30, 7 and 1 days before a certificate expires, until
// ctx ends. It ignores files that are unreadable or do not match each other, because they are replaced one at a
// time. Peers do not recognise a new key until it is registered on the ledger.
func (n *Node) Run(ctx context.Context, log *slog.Logger) error {
	seen, said := n.stamps, expiry{}
	ticker := time.NewTicker(rereadInterval)
	defer ticker.Stop()
	for {
		said = said.warnOnce(ctx, n.NotAfter(), log)
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		now := n.files.stamps()
		if n.files.first.Key == "" || now == seen {
			continue
		}
		seen = now
		if err := n.Reread(ctx, log); err != nil {
			log.WarnContext(ctx, "TLS files changed but cannot be used; the old ones stay in use", "error", err)
		}
	}
}

// Reread reloads the files immediately. On error, the old key and certificate stay in use.
func (n *Node) Reread(ctx context.Context, log *slog.Logger) error {
	fresh, err := n.files.read()
	if err != nil {
		return err
	}
	old := n.shown.Swap(fresh)
	if fresh.spki == old.spki {
		log.InfoContext(ctx, "TLS certificate reloaded", "not_after", fresh.notAfter().UTC())
		return nil
	}
	log.WarnContext(ctx, "TLS key changed; other nodes accept it once the ledger registers it for this node", "spki",
		Short(fresh.spki), "was", Short(old.spki))
	changed := make(chan struct{})
	close(*n.changed.Swap(&changed))
	return nil
}

// expiry records the last warning about a certificate.
type expiry struct {
	notAfter time.Time
	level    int // number of thresholds passed
}

// thresholds are the times before expiry at which a warning is logged.
var thresholds = [...]time.Duration{30 * 24 * time.Hour, 7 * 24 * time.Hour, 24 * time.Hour, 0}

// warnOnce warns once for each threshold that a certificate passed.
func (e expiry) warnOnce(ctx context.Context, notAfter time.Time, log *slog.Logger) expiry {
	now := expiry{notAfter: notAfter}
	left := time.Until(notAfter)
	for _, t := range thresholds {
		if left <= t {
			now.level++
		}
	}
	if now.level == 0 || now == e {
		return now
	}
	level, text := slog.LevelWarn, "the TLS certificate expires soon"
	switch {
	case left <= 0:
		level, text = slog.LevelError,
			"the TLS certificate has expired; nodes still accept it, other TLS tools refuse it"
	case left <= 24*time.Hour:
		level = slog.LevelError
	}
	log.Log(ctx, level, text, "not_after", notAfter.UTC(), "days", int(left.Hours()/24), "runbook",
		"docs/operate/certificates.md")
	return now
}
