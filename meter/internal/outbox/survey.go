package outbox

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
)

// survey is what the files of a directory show about the chain. Taking a survey writes nothing.
type survey struct {
	files Files
	owner *ownerTag // nil accepts every meter's files

	queued, receipts, refused []Item

	head     Head   // the newest intact link
	stem     []byte // the stem of the head's sample, if head or queue/ has it
	saved    bool   // head, standing or queue/ has the link, so every build finds it
	linkName string // the intact second copy, or ""
	damaged  []damagedFile

	ownFiles, foreignFiles bool // an intact file names this meter, or another one
}

// damagedFile is a file that should hold a link of the chain, and does not.
type damagedFile struct {
	name    string
	counter uint64        // from the name; 0 for head and standing
	content digest.Digest // shows whether the file has been replaced since
	cause   error
}

// takeSurvey finds the newest link. Of two links with the same counter, the one that is read later wins.
func takeSurvey(files Files, owner *ownerTag) (*survey, error) {
	s := &survey{files: files, owner: owner, saved: true}

	// List the queue first. If another process settles a sample in the meantime, the head file has its link.
	queue, err := files.List("queue")
	if err != nil {
		return nil, err
	}
	s.queued = itemsOf(queue, ".sample")
	second, hasSecond := s.findLinkCopy(queue)
	if err := s.readHead(); err != nil {
		return nil, err
	}
	fromQueue, err := s.readQueue()
	if err != nil {
		return nil, err
	}

	// After a failed Add, the copy may name a sample that the next Add replaced before it was ever sent.
	replaced := fromQueue && second.Counter == s.head.Counter && second.Digest != s.head.Digest
	if hasSecond && !replaced && second != s.head {
		s.offer(second, nil, false)
	}
	if err := s.readStanding(second, hasSecond); err != nil {
		return nil, err
	}
	if err := s.readAnswered(); err != nil {
		return nil, err
	}
	return s, nil
}

// offer makes a link the head, unless a newer one is known.
func (s *survey) offer(link Head, stem []byte, saved bool) {
	if link.Counter < s.head.Counter {
		return
	}
	s.head = link
	s.stem = stem
	s.saved = saved
}

// noteOwner records whose file was read, and reports whether it is this meter's.
func (s *survey) noteOwner(tag ownerTag) bool {
	own := s.owner == nil || tag == *s.owner
	s.ownFiles = s.ownFiles || own
	s.foreignFiles = s.foreignFiles || !own
	return own
}

func (s *survey) noteDamage(name string, counter uint64, content []byte, cause error) {
	file := damagedFile{name: name, counter: counter, content: digest.Plain(content), cause: cause}
	s.damaged = append(s.damaged, file)
}

// findLinkCopy returns the second copy of the link. There are several if a backup was restored over the directory.
func (s *survey) findLinkCopy(queue []File) (link Head, found bool) {
	for _, f := range queue { // the names sort by counter
		if !strings.HasPrefix(f.Name, linkPrefix) {
			continue
		}
		if c, ok := parseLinkCopy(f.Name); ok && s.noteOwner(c.Owner) {
			link = c.Head
			s.linkName = "queue/" + f.Name
		}
	}
	return link, s.linkName != ""
}

// A linkParser returns the sample that a file holds, and its stem if the file has one.
type linkParser func(content []byte) (_ *sample.Sample, stem []byte, _ error)

func parseSampleFile(content []byte) (*sample.Sample, []byte, error) {
	e, rest, err := parseStem(content)
	if err != nil {
		return nil, nil, err
	}
	return e.Sample, slices.Clone(content[:len(content)-len(rest)]), nil
}

func parseReceiptFile(content []byte) (*sample.Sample, []byte, error) {
	r, err := receipt.Parse(content)
	if err != nil {
		return nil, nil, err
	}
	return r.Sample, nil, nil
}

// parseReasonFile always fails. The reason for a refusal shows that its counter was used, but has no checksum.
func parseReasonFile([]byte) (*sample.Sample, []byte, error) {
	return nil, nil, errors.New("the refused sample is damaged or missing")
}

// readLink returns the link in a file, or the zero Head if the file is missing or damaged. counter is the counter in
// the file's name, or 0.
func (s *survey) readLink(name string, counter uint64, parse linkParser) (link Head, stem []byte, err error) {
	content, err := s.files.Read(name)
	if err != nil {
		return Head{}, nil, ignoreNotExist(err)
	}
	found, stem, err := parse(content)
	if err == nil && counter != 0 && found.Counter != counter {
		err = fmt.Errorf("the file of counter %d holds %d", counter, found.Counter)
	}
	if err == nil && !s.noteOwner(tagOf(identityOf(found.NetworkID, found.MeterID))) {
		err = fmt.Errorf("the file holds a sample of meter %s in network %s", found.MeterID, found.NetworkID.Short())
	}
	if err != nil {
		s.noteDamage(name, counter, content, err)
		return Head{}, nil, nil
	}
	return headOf(&Entry{Sample: found}), stem, nil
}

func (s *survey) readHead() error {
	link, stem, err := s.readLink(headName, 0, parseSampleFile)
	s.offer(link, stem, true)
	return err
}

// readQueue reads the newest intact sample of the queue, and reports whether it became the head.
func (s *survey) readQueue() (bool, error) {
	for _, item := range slices.Backward(s.queued) {
		if item.Counter < s.head.Counter {
			break
		}
		link, stem, err := s.readLink(queueName(item.Counter), item.Counter, parseSampleFile)
		if err != nil {
			return false, err
		}
		if link.Counter == 0 {
			continue
		}
		if link.Counter == s.head.Counter && link.Digest != s.head.Digest {
			s.noteDamage(headName, 0, s.stem, fmt.Errorf("it holds sample %s of counter %d, but the queue holds %s",
				s.head.Digest.Short(), link.Counter, link.Digest.Short()))
		}
		s.offer(link, stem, true)
		return true, nil
	}
	return false, nil
}

func (s *survey) readStanding(second Head, hasSecond bool) error {
	content, err := s.files.Read(standingName)
	if err != nil {
		return ignoreNotExist(err)
	}
	link, checked, err := parseStanding(content)
	contradicts := hasSecond && link.Counter >= second.Counter && link != second
	if err == nil && !checked && contradicts {
		err = fmt.Errorf("it has sample %s of counter %d, but the second copy has %s of counter %d",
			link.Digest.Short(), link.Counter, second.Digest.Short(), second.Counter)
	}
	if err != nil {
		s.noteDamage(standingName, 0, content, err)
		return nil
	}
	s.offer(link, nil, true)
	return nil
}

// readAnswered looks for a newer link among the samples that have left the queue. It finds one if the other files are
// damaged, or an older copy.
func (s *survey) readAnswered() (err error) {
	if s.receipts, err = list(s.files, "receipts", ".receipt"); err != nil {
		return err
	}
	if s.refused, err = list(s.files, "refused", ".sample"); err != nil {
		return err
	}
	if err := s.readNewer(s.receipts, ReceiptName, parseReceiptFile); err != nil {
		return err
	}
	if err := s.readNewer(s.refused, RefusedName, parseSampleFile); err != nil {
		return err
	}
	if s.linkName != "" { // a damaged sample that was never sent may be from a chain that the meter has given up
		return nil
	}
	setAside, err := list(s.files, "damaged", ".sample")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := s.readNewer(setAside, damagedName, parseSampleFile); err != nil {
		return err
	}
	reasons, err := list(s.files, "refused", ".json")
	if err != nil {
		return err
	}
	return s.readNewer(reasons, reasonName, parseReasonFile)
}

func (s *survey) readNewer(items []Item, nameOf func(uint64) string, parse linkParser) error {
	for _, item := range slices.Backward(items) {
		if item.Counter <= s.head.Counter {
			break
		}
		link, _, err := s.readLink(nameOf(item.Counter), item.Counter, parse)
		if err != nil {
			return err
		}
		if link.Counter != 0 {
			s.offer(link, nil, false)
		}
	}
	return nil
}

// blockers returns the damaged files that may have held a newer link than the head.
func (s *survey) blockers() []damagedFile {
	return slices.DeleteFunc(slices.Clone(s.damaged), func(d damagedFile) bool {
		if d.counter == 0 {
			return s.linkName != ""
		}
		return d.counter <= s.head.Counter
	})
}

// newestCounter returns the highest counter that is known to be used.
func (s *survey) newestCounter() uint64 {
	newest := s.head.Counter
	for _, d := range s.damaged {
		newest = max(newest, d.counter)
	}
	return newest
}
