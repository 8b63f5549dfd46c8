package labtest

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/formats/wav"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// A File is a recording or a reference table.
type File struct {
	Name string // in the report
	Path string
}

// FileAt returns the file at path. Its name is the same on file systems that decompose accents.
func FileAt(path string) File {
	return File{Name: norm.NFC.String(strings.ToValidUTF8(filepath.Base(path), "?")), Path: path}
}

func pathsByName(files []File) (map[string]string, error) {
	if len(files) > maxRecordings {
		return nil, fmt.Errorf("there are %d recordings, but a type test takes at most %d", len(files), maxRecordings)
	}
	paths := map[string]string{}
	for _, f := range files {
		if other, ok := paths[f.Name]; ok && filepath.Clean(other) != filepath.Clean(f.Path) {
			return nil, fmt.Errorf("the recordings %s and %s have the same name: rename one", other, f.Path)
		}
		paths[f.Name] = f.Path
	}
	return paths, nil
}

func contentOf(file []byte) Content {
	return Content{SHA256: digest.Plain(file).String(), Bytes: int64(len(file))}
}

func readContent(path string) (Content, error) {
	info, err := os.Stat(path)
	if err != nil {
		return Content{}, err
	}
	if !info.Mode().IsRegular() {
		return Content{}, fmt.Errorf("%s is not a regular file, and a type test reads it twice: save it first", path)
	}
	file, err := userfile.Read(path, meter.MaxRecordingBytes)
	return contentOf(file), err
}

// IsWAV reports whether path is a regular file that begins like a WAV file. It does not read from a pipe.
func IsWAV(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // it was only read.
	head := make([]byte, wav.HeadBytes)
	_, err = io.ReadFull(f, head)
	return err == nil && wav.Is(head)
}

// StatedRate returns the sample rate of a WAV file in millihertz, or 0 for any other file.
func StatedRate(path string) (uint64, error) {
	if !IsWAV(path) {
		return 0, nil
	}
	content, err := userfile.Read(path, meter.MaxRecordingBytes)
	if err != nil {
		return 0, err
	}
	file, err := wav.Parse(content, true) // only reading the samples needs the length
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	return uint64(file.RateHz) * 1000, nil
}
