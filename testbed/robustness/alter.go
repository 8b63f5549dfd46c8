package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/system/supervisor"
)

// alteration is a flipped bit in a replica's files.
type alteration struct {
	kind    string // one of the listed kinds of file (files)
	path    string
	offset  int64
	altered byte // the byte after the flip
}

func (a alteration) String() string {
	return fmt.Sprintf("%s at byte %d", filepath.Base(a.path), a.offset)
}

// stands reports whether the file still contains the altered byte. The replica may have rewritten, truncated or
// removed the file since.
func (a alteration) stands() bool {
	b, err := byteAt(a.path, a.offset)
	return err == nil && b == a.altered
}

func byteAt(path string, offset int64) (byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close() //nolint:errcheck // only read from.
	b := make([]byte, 1)
	_, err = f.ReadAt(b, offset)
	return b[0], err
}

// alter flips a bit in a replica's stored data, while the replica is running or stopped.
func (s *striker) alter(f fault, p *process) (heal func() error, err error) {
	if f.Stopped {
		if p.running() && s.leads(context.Background()) == p.node.ID {
			s.died(false)
		}
		p.kill()
	}
	random := rand.New(rand.NewPCG(f.Choice, 3)) //nolint:gosec // reproducible, not secret.
	data := filepath.Join(s.network.NodeDir(p.node.ID), "data")
	a, err := flip(data, f.File, random)
	if errors.Is(err, errNothingThere) && packed(f.File) {
		s.say("%s of %s: nothing is packed yet", f.File, p.node.ID)
		return p.start, nil
	}
	if err != nil {
		return nil, err
	}
	s.say("altered %s of %s: %s", a.kind, p.node.ID, a)
	s.altered = append(s.altered, a)
	s.network.outages.begin(alter, p.node.ID) // the outage never ends, because the replica may stop at any time
	p.mislead()
	return p.start, nil
}

// places maps each kind of file in a schedule to its path patterns. Each engine has a separate log.
var places = map[string][]string{
	"segment": {"store/segments/*.seg"}, "records": {"store/segments/*.rec"}, "raw vectors": {"store/segments/*.raw"},
	"database": {"store/store.db"}, "log": {"raft/log/*.wal", "raft/votes"},
}

// packed reports whether a kind of file exists only after a full segment has been packed.
func packed(kind string) bool { return kind == "records" || kind == "raw vectors" }

var errNothingThere = errors.New("no file of this kind contains data")

// flip flips a bit in the written part of a file of the given kind. It chooses again if packing removes the file
// meanwhile.
func flip(dir, kind string, random *rand.Rand) (a alteration, err error) {
	for {
		if a, err = flipOne(dir, kind, random); !errors.Is(err, fs.ErrNotExist) {
			return a, err
		}
	}
}

func flipOne(dir, kind string, random *rand.Rand) (alteration, error) {
	var paths []string
	for _, place := range places[kind] {
		found, err := filepath.Glob(filepath.Join(dir, place))
		if err != nil {
			return alteration{}, err
		}
		paths = append(paths, found...)
	}
	used := make(map[string]int64)
	for _, path := range paths {
		length, err := written(path)
		if err != nil {
			return alteration{}, err
		}
		used[path] = length
	}
	// A file may still be empty, because packing has just created it or the process died.
	paths = slices.DeleteFunc(paths, func(path string) bool { return used[path] == 0 })
	if len(paths) == 0 {
		return alteration{}, fmt.Errorf("%s in %s: %w", kind, dir, errNothingThere)
	}
	slices.Sort(paths)
	a := alteration{kind: kind, path: paths[random.IntN(len(paths))]}
	a.offset = random.Int64N(used[a.path])
	b, err := byteAt(a.path, a.offset)
	if err != nil {
		return alteration{}, err
	}
	a.altered = b ^ 1<<random.IntN(8)
	f, err := os.OpenFile(a.path, os.O_WRONLY, 0)
	if err != nil {
		return alteration{}, err
	}
	_, err = f.WriteAt([]byte{a.altered}, a.offset)
	return a, errors.Join(err, f.Close())
}

// written returns the length of a file without the trailing zeros that the log preallocates.
func written(path string) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close() //nolint:errcheck // only read from.
	used := int64(0)
	at := int64(0)
	buffer := make([]byte, 1<<20)
	for {
		n, err := f.Read(buffer)
		for i := n - 1; i >= 0; i-- {
			if buffer[i] != 0 {
				used = at + int64(i) + 1
				break
			}
		}
		at += int64(n)
		if errors.Is(err, io.EOF) {
			return used, nil
		}
		if err != nil {
			return 0, err
		}
	}
}

// foundOut returns how the alterations were detected. Either the replica exited with DATA_LOSS and named the file, or
// verifying its stopped disk found the damage. It is an error if a flipped bit remains undetected in a segment, packed
// or not. A flip may go unnoticed in a free page of the database or at the end of the log, where it changes no
// response.
func (n *network) foundOut(ctx context.Context, s *striker) (found string, err error) {
	if len(s.altered) == 0 {
		return "", nil
	}
	if n.processes[s.damaged].isHeld() {
		said := supervisor.Tail(n.logPath(s.damaged), 40)
		for _, line := range strings.Split(said, "\n") {
			named := slices.ContainsFunc(s.altered,
				func(a alteration) bool { return strings.Contains(line, filepath.Base(a.path)) })
			if strings.Contains(line, "stored data is damaged") && named {
				return line, nil
			}
		}
		return "",
			fmt.Errorf("%s exited with code %d without naming the damaged file:\n%s", s.damaged, exitLoss, said)
	}
	archive, err := n.archive(s.damaged)
	if err != nil {
		return "opening the stopped disk: " + err.Error(), nil
	}
	defer archive.Close() //nolint:errcheck // only read from.
	report, err := archive.Verify(ctx, nil)
	if err != nil {
		return "", err
	}
	if len(report.Problems) > 0 {
		return fmt.Sprintf("verifying the stopped disk: %s", report.Problems[0]), nil
	}
	for _, a := range s.altered {
		if (a.kind == "segment" || packed(a.kind)) && a.stands() {
			return "", fmt.Errorf("UNNOTICED: %s of %s was altered, is still there, and is not detected", a, s.damaged)
		}
	}
	return "", nil
}
