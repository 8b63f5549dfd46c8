package releases

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
)

// rootMark stands for the directory of the network in the files that have absolute paths. pack.sh writes it.
const rootMark = "@ROOT@"

// chunkBytes is the unit in which zeros are skipped. It is larger than every file that has rootMark.
const chunkBytes = 64 << 10

// unpack extracts an archive of pack.sh into dir, and returns the date of its newest file.
func unpack(t *testing.T, archive, dir string) (newest time.Time) {
	t.Helper()
	file, err := os.Open(archive)
	must(t, err)
	defer file.Close()
	stream, err := zstd.NewReader(file)
	must(t, err)
	defer stream.Close()

	entries := tar.NewReader(stream)
	for {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return newest
		}
		must(t, err)
		path := filepath.Join(dir, header.Name)
		if header.Typeflag == tar.TypeDir {
			must(t, os.Mkdir(path, header.FileInfo().Mode().Perm()))
			continue
		}
		if header.Size < chunkBytes {
			content, err := io.ReadAll(entries)
			must(t, err)
			content = bytes.ReplaceAll(content, []byte(rootMark), []byte(filepath.ToSlash(dir)))
			must(t, os.WriteFile(path, content, header.FileInfo().Mode().Perm()))
		} else {
			writeSparse(t, path, header, entries)
		}
		newest = slices.MaxFunc([]time.Time{newest, header.ModTime}, time.Time.Compare)
	}
}

// writeSparse writes a file with holes in place of its zeros. A replica preallocates 80 MB, and uses little of them.
func writeSparse(t *testing.T, path string, header *tar.Header, content io.Reader) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, header.FileInfo().Mode().Perm())
	must(t, err)
	must(t, file.Truncate(header.Size))

	buffer := make([]byte, chunkBytes)
	zeros := make([]byte, chunkBytes)
	for offset := int64(0); offset < header.Size; offset += chunkBytes {
		chunk := buffer[:min(chunkBytes, header.Size-offset)]
		_, err := io.ReadFull(content, chunk)
		must(t, err)
		if !bytes.Equal(chunk, zeros[:len(chunk)]) {
			_, err := file.WriteAt(chunk, offset)
			must(t, err)
		}
	}
	must(t, file.Close())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
