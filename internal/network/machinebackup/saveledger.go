package machinebackup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// copiesCold reports whether the backup gets a copy of a replica's cold storage. An existing copy is kept up to date.
func (s *saver) copiesCold(replica *service) bool {
	earlier := s.previous.path(nameOf(s.Dir, replica.get("data_dir")))
	return replica.get("cold.store") != "" && (s.WithCold || s.previous.dir != "" && backup.ColdCopy(earlier) != "")
}

// saveLedger copies a replica's ledger. It first tries to continue the previous copy. That fails if the copy is
// damaged, or if a restore, a recovery or a join has changed the layout of the replica's segments.
func (s *saver) saveLedger(ctx context.Context, replica *service) error {
	if err := replica.checkLedgerLinks(); err != nil {
		return err
	}
	info, err := os.Stat(replica.get("data_dir"))
	if err != nil {
		return err
	}
	name := nameOf(s.Dir, replica.get("data_dir"))
	dir := s.next.path(name)
	var held, copied *backup.Manifest
	if s.previous.Entries[name].Kind == kindData {
		held, _ = backup.Held(s.previous.path(name)) // a damaged copy is replaced
	}
	if held != nil && s.reuseSegments(name, held) {
		copied, err = s.receiveLedger(ctx, replica, dir, held)
	}
	if copied == nil || err != nil {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
		copied, err = s.receiveLedger(ctx, replica, dir, nil)
		if err == nil && held != nil {
			s.notes = append(s.notes, "the ledger of "+replica.nodeID()+" had to be copied in full")
		}
	}
	if err == nil && held != nil && copied.Height < held.CertifiedHeight {
		// A ledger that a recovery has shortened is saved, and decideOnPrevious keeps the earlier copy.
		if _, compareErr := compareLedgers(s.previous.path(name), dir); !errors.Is(compareErr, errOtherHistory) {
			err = fmt.Errorf("it ends with block %d, and the earlier copy with block %d; let the replica catch up",
				copied.Height, held.CertifiedHeight)
		}
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	configuration, err := certifiedConfiguration(dir, copied)
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	if inForce := s.Facts.Configuration; inForce != digest.Zero && inForce != configuration {
		s.notes = append(s.notes, "the ledger of "+replica.nodeID()+" lacks the configuration in force; "+
			"let the replica catch up, and repeat the backup")
	}
	if err := s.addTree(name, entry{Kind: kindLedger, Node: replica.nodeID()}); err != nil {
		return err
	}
	data := s.describe(entry{Kind: kindData, Node: replica.nodeID(), Configuration: configuration.String()}, info)
	if cold := replica.get("cold.store"); filepath.IsAbs(cold) && !s.isRefused(replica, "cold.store") {
		if info, err := os.Stat(cold); err == nil && s.owners.of(info).isUser(data.Owner) {
			data.Cold = nameOf(s.Dir, cold)
		}
	}
	s.next.Entries[name] = data
	s.addParents(replica.get("data_dir"))
	s.omit("the ordering log of "+replica.nodeID(), whyLog)
	if !s.copiesCold(replica) && (copied.Cold > copied.Dropped || copied.ColdRecords > 0) {
		s.next.NeedsCold = true
	}
	return nil
}

// reuseSegments links the full segments and the cold objects of the previous copy, and reports whether all are intact.
// It must not link the newest segment, which backup.Receive overwrites in place.
func (s *saver) reuseSegments(name string, held *backup.Manifest) bool {
	segments := filepath.Join(name, "store", "segments")
	newest := filepath.Join(segments, fmt.Sprintf("%010d", held.Segments))
	for _, file := range append(s.previous.below(segments), s.previous.below(filepath.Join(name, "cold"))...) {
		if !strings.HasPrefix(file, newest) && !s.reuse(file) {
			return false
		}
	}
	return true
}

// receiveLedger copies what held lacks into dir, and verifies the whole result.
func (s *saver) receiveLedger(ctx context.Context, replica *service, dir string,
	held *backup.Manifest) (*backup.Manifest, error) {
	stream, err := s.openLedger(ctx, replica, held)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	// The receiver does not get held, whose node id depends on whether the replica was running.
	var copied *backup.Manifest
	if s.copiesCold(replica) {
		copied, err = backup.ReceiveWithCold(ctx, dir, nil, stream, replica.store("cold.store"), nil)
	} else {
		copied, err = backup.Receive(dir, nil, stream, nil)
	}
	if err != nil {
		return nil, stream.explain(err)
	}
	if copied.NetworkID != s.NetworkID || copied.NodeID != "" && copied.NodeID != replica.nodeID() {
		return nil, fmt.Errorf("its admin.listen or data_dir leads to replica %q of network %s", copied.NodeID,
			copied.NetworkID)
	}
	archive, err := datadir.OpenArchiveWith(dir, datadir.ArchiveOptions{SkipCold: !s.copiesCold(replica)})
	if err != nil {
		return nil, err
	}
	report, err := archive.Verify(ctx, func(_, _ uint64) {})
	if err == nil && len(report.Problems) > 0 {
		err = fmt.Errorf("it is damaged: %s; see docs/operate/incidents.md#data-loss", report.Problems[0])
	}
	return copied, errors.Join(err, archive.Close())
}

type ledgerStream struct {
	io.ReadCloser
	portErr error // why the stream comes from the data directory, if it does
}

func (l *ledgerStream) explain(err error) error {
	if err == nil || l.portErr == nil {
		return err
	}
	return fmt.Errorf("%w; its directory was read because the admin port is unavailable: %w", err, l.portErr)
}

// openLedger reads from the replica's admin port or, if nothing listens there, from its data directory.
func (s *saver) openLedger(ctx context.Context, replica *service, held *backup.Manifest) (_ *ledgerStream, err error) {
	from := replica.get("admin.listen")
	stream := &ledgerStream{portErr: checkListening(ctx, from)}
	if stream.portErr != nil {
		from = replica.get("data_dir")
	} else if host, port, _ := net.SplitHostPort(from); host == "" || net.ParseIP(host).IsUnspecified() {
		from = net.JoinHostPort("127.0.0.1", port)
	}
	stream.ReadCloser, err = s.OpenLedger(ctx, from, held)
	err = stream.explain(err)
	return stream, err
}

func checkListening(ctx context.Context, address string) error {
	if address == "" {
		return errors.New("admin.listen is not set")
	}
	connection, err := sockets.Dial(ctx, net.Dialer{}, address)
	if err != nil {
		return err
	}
	return connection.Close()
}
