package outbox

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"io/fs"
	"strings"
)

// The second copy of the newest link is the name of an empty file in queue/. Renaming that file needs no data block,
// and the flush that commits a sample also commits the copy.
//
// The name ends like that of an unfinished write. Builds that do not maintain the copy therefore delete it when they
// open the outbox, so a copy that exists is never older than a sample that has left the machine.
//
// Source: docs/adr/0076-an-outbox-survives-a-full-or-damaged-disk.md.
const linkPrefix = ".link-"

// ownerTag is the beginning of the SHA-256 of an identity file.
type ownerTag [8]byte

func tagOf(identity string) ownerTag {
	sum := sha256.Sum256([]byte(identity))
	return ownerTag(sum[:])
}

// linkCopy is the content of the name, which is in hexadecimal and followed by its CRC-32.
type linkCopy struct {
	Head  Head
	Owner ownerTag
}

// name returns the name of the copy's file within queue/.
func (c linkCopy) name() string {
	b := binary.BigEndian.AppendUint64(nil, c.Head.Counter)
	b = append(b, c.Head.Digest[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(c.Head.CapturedAtUnixNano))
	b = append(b, c.Owner[:]...)
	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
	return linkPrefix + hex.EncodeToString(b) + temporary
}

// parseLinkCopy reads a name within queue/, and reports whether it is an intact copy.
func parseLinkCopy(name string) (c linkCopy, ok bool) {
	b, err := hex.DecodeString(strings.TrimSuffix(strings.TrimPrefix(name, linkPrefix), temporary))
	if err != nil || binary.Read(bytes.NewReader(b), binary.BigEndian, &c) != nil {
		return linkCopy{}, false
	}
	return c, c.name() == name
}

// copyLink makes the second copy name the given link. The change is durable once queue/ is synced. The caller holds
// o.adding.
func (o *Outbox) copyLink(link Head) error {
	if o.linkLost() { // a copy would claim that the link is the newest
		return nil
	}
	name := "queue/" + linkCopy{Head: link, Owner: o.owner}.name()
	previous := o.linkName
	if name == previous {
		return nil
	}
	o.linkName = "" // unknown after an error

	err := fs.ErrNotExist
	if previous != "" {
		err = o.files.Rename(previous, name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		if err := o.removeLinkCopies(); err != nil {
			return err
		}
		err = o.files.Write(name)
	}
	if err != nil {
		return err
	}
	o.linkName = name
	return nil
}

// removeLinkCopies removes every copy except the one that o.linkName names.
func (o *Outbox) removeLinkCopies() error {
	files, err := o.files.List("queue")
	if err != nil {
		return err
	}
	for _, f := range files {
		name := "queue/" + f.Name
		if strings.HasPrefix(f.Name, linkPrefix) && name != o.linkName {
			if err := o.files.Remove(name); err != nil {
				return err
			}
		}
	}
	return nil
}
