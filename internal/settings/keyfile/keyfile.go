// Package keyfile reads the files of keys, of their certificates, and of passphrases and other secrets.
//
// It accepts a key as openssl and ssh-keygen write it, and as an editor saved it afterwards.
//
// Sources: RFC 7468 (PEM), RFC 5958 (PKCS#8), RFC 5915 (SEC 1 keys) and RFC 5480 (public keys).
//
// Invariants:
//   - A process reads each pipe once, and every later Read returns the same result.
//   - PrivateKey and Secret return nothing from a file to which other users have access.
//   - An error quotes nothing from a file but a label or the name of an algorithm.
package keyfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

const (
	// MaxKeyBytes limits a signer's key, a public key or a passphrase.
	MaxKeyBytes = 16 << 10
	// MaxTLSBytes limits a service's key, certificate chain or token, with the text that tools write above PEM blocks.
	MaxTLSBytes = 1 << 20
	// maxPoolBytes is larger than the bundle of all certificate authorities that a system trusts.
	maxPoolBytes = 16 << 20
)

// File is the content of a file. The errors of its methods name the path.
type File struct {
	path    string
	content []byte
	info    fs.FileInfo // nil if the content did not come from Read
}

// Read reads a file or a pipe of at most limitBytes.
func Read(path string, limitBytes int64) (*File, error) {
	info, err := os.Stat(path) // opening a named pipe again would wait for another writer
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: errors.Unwrap(err)}
	}
	read := userfile.Read
	if info.Mode()&fs.ModeNamedPipe != 0 {
		read = readPipe
	}
	content, err := read(path, limitBytes)
	if err != nil {
		return nil, err
	}
	return &File{path: path, content: content, info: info}, nil
}

// New returns a File for content that is already in memory, such as a decrypted key. Its permissions are not checked.
func New(path string, content []byte) *File {
	return &File{path: path, content: content}
}

// drainedPipe is the result of reading a pipe to its end.
type drainedPipe struct {
	info    fs.FileInfo
	content []byte
	err     error
}

// drained lists the pipes that this process has read. Commands read a key once to find its kind and again to use it,
// and a passphrase once for each key. A second read of a pipe would return nothing, or wait for ever.
var drained struct {
	sync.Mutex
	pipes []drainedPipe
}

// readPipe is like userfile.Read, but repeats the first result for a pipe that it has read before.
func readPipe(path string, limitBytes int64) ([]byte, error) {
	drained.Lock()
	defer drained.Unlock()
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	for _, pipe := range drained.pipes {
		// The time distinguishes a new pipe that has the inode of a deleted one.
		if os.SameFile(pipe.info, info) && pipe.info.ModTime().Equal(info.ModTime()) {
			return pipe.content, pipe.err
		}
	}
	content, readErr := userfile.Read(path, limitBytes)
	if after, err := os.Stat(path); err == nil { // the writer has changed the time
		drained.pipes = append(drained.pipes, drainedPipe{info: after, content: content, err: readErr})
	}
	return content, readErr
}

// CheckPrivate returns an error, with a remedy, if other users have access to the file.
func (f *File) CheckPrivate() error {
	if f.info == nil {
		return nil
	}
	return portable.CheckPrivate(f.path, f.info)
}

// Secret returns a copy of the exact bytes of a private file.
func (f *File) Secret() ([]byte, error) {
	if err := f.CheckPrivate(); err != nil {
		return nil, err
	}
	return bytes.Clone(f.content), nil
}

// Text returns the content as userfile.Text does.
func (f *File) Text() (string, error) {
	text, err := userfile.Text(f.content)
	if err != nil {
		return "", fmt.Errorf("%s: %w", f.path, err)
	}
	return string(text), nil
}

// ReadToken returns the text of a file without the white space around it. It does not check permissions, because
// container platforms mount tokens readable by all.
func ReadToken(path string) (string, error) {
	file, err := Read(path, MaxTLSBytes)
	if err != nil {
		return "", err
	}
	text, err := file.Text()
	return strings.TrimSpace(text), err
}
