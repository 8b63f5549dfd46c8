package interop

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// operator runs the built program on one network.
type operator struct {
	t   *testing.T
	dir string
}

func (o operator) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o operator) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(o.t.Context(), patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, lacre, args...).CombinedOutput()
	return string(out), err
}

func (o operator) run(args ...string) string {
	o.t.Helper()
	out, err := o.try(args...)
	if err != nil {
		o.t.Fatalf("lacre %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// start runs the network until the caller passes it to stop.
func (o operator) start() *process {
	o.t.Helper()
	dev := exec.CommandContext(o.t.Context(), lacre, "dev", "--network", o.dir, "--ready", "--every", "0")
	var complaints bytes.Buffer
	dev.Stderr = &complaints
	out, err := dev.StdoutPipe()
	o.must(err)
	o.must(dev.Start())
	for lines := bufio.NewScanner(out); !strings.HasPrefix(lines.Text(), "ready"); {
		if !lines.Scan() {
			o.t.Fatalf("lacre dev ended before it was ready: %v\n%s", dev.Wait(), complaints.String())
		}
	}
	go func() { _, _ = io.Copy(io.Discard, out) }()
	return watch(dev, &complaints)
}

// stop interrupts the network, which must end without an error.
func (o operator) stop(dev *process) {
	o.t.Helper()
	err := dev.Process.Signal(os.Interrupt)
	if err != nil && !errors.Is(err, os.ErrProcessDone) {
		o.t.Fatal(err)
	}
	<-dev.ended
	if err := errors.Join(err, dev.err); err != nil {
		o.t.Fatalf("lacre dev ends with %v\n%s", err, dev.stderr)
	}
}

// configure replaces text in the configuration of every replica. ID in the new text stands for the replica's id.
func (o operator) configure(old, text string) {
	o.t.Helper()
	paths, err := filepath.Glob(filepath.Join(o.dir, "nodes", "replica-*", "config.yaml"))
	o.must(err)
	for _, path := range paths {
		content, err := os.ReadFile(path)
		o.must(err)
		if !bytes.Contains(content, []byte(old)) {
			o.t.Fatalf("%s lacks %q", path, old)
		}
		own := strings.ReplaceAll(text, "ID", filepath.Base(filepath.Dir(path)))
		o.must(os.WriteFile(path, bytes.Replace(content, []byte(old), []byte(own), 1), 0o600))
	}
}

// TestRecordsMoveToAThirdPartyS3Server migrates a network's records to gofakes3, and reads, damages, repairs and
// archives them there.
func TestRecordsMoveToAThirdPartyS3Server(t *testing.T) {
	const bucket, replica = "lacre", "replica-institute"
	o := operator{t, filepath.Join(t.TempDir(), "network")}
	backend := s3mem.New()
	o.must(backend.CreateBucket(bucket))
	var down atomic.Bool
	s3 := gofakes3.New(backend).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			http.Error(w, "down", http.StatusForbidden)
			return
		}
		s3.ServeHTTP(w, r)
	}))
	defer server.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	store := "s3://" + bucket + "?region=us-east-1&use_path_style=true&endpoint=" + server.URL + "&prefix="
	objects := func(id string) (keys []string) {
		list, err := backend.ListBucket(bucket, &gofakes3.Prefix{HasPrefix: true, Prefix: id + "/"},
			gofakes3.ListBucketPage{})
		o.must(err)
		for _, c := range list.Contents {
			if strings.HasSuffix(c.Key, ".records") {
				keys = append(keys, c.Key)
			}
		}
		return keys
	}
	at, trust := "--network="+o.dir, filepath.Join(o.dir, "trust")

	o.stop(o.start())
	o.configure("segment_bytes: 0", "segment_bytes: 65536")
	dev := o.start()
	// Four tiles must move, and a replica keeps its newest eight blocks. The first 21 runs fill the tiles. Each later run
	// adds at least one block, however fast the machine is.
	for i := range 21 + 9 {
		o.run("meter", "simulate", "my-meter", at, "--passes", "50", "--seed", strconv.Itoa(1+i))
	}
	o.stop(dev)

	o.configure(`  store: ""`, "  records: true\n  store: "+store+"ID/")
	o.configure("  after: 0s", "  after: 1ns")
	dev = o.start()
	dev.until(t, "every replica has moved three objects", func() error {
		paths, err := filepath.Glob(filepath.Join(o.dir, "nodes", "replica-*"))
		o.must(err)
		for _, path := range paths {
			if n := len(objects(filepath.Base(path))); n < 4 { // the newest may not be committed yet
				return fmt.Errorf("%s has %d objects, want 4", filepath.Base(path), n)
			}
		}
		return nil
	})
	o.stop(dev)

	down.Store(true) // the whole network starts and certifies without the bucket
	dev = o.start()
	o.run("meter", "simulate", "my-meter", at, "--passes", "5", "--seed", "25")
	down.Store(false)
	bundle := filepath.Join(t.TempDir(), "bundle")
	o.run("bundle", "get", "my-meter", "300", at, "--out", bundle)
	o.run("receipt", "verify", bundle, "--trust", trust, "--module", "speed")
	o.stop(dev)

	data, own := filepath.Join(o.dir, "nodes", replica, "data"), store+replica+"/"
	o.run("ledger", "verify", data, "--cold", own)
	lost := objects(replica)[1]
	_, err := backend.DeleteObject(bucket, lost)
	o.must(err)
	if out, err := o.try("ledger", "verify", data, "--cold", own); err == nil || !strings.Contains(out, lost) {
		t.Fatalf("%s is missing, and verify ends with %v:\n%s", lost, err, out)
	}
	dev = o.start()
	dev.until(t, "the replica serves every block again", func() error {
		out, err := o.try("audit", at, "--ledger", o.address(replica), "--module", "speed", "--sample", "1%",
			"--strict=false", "--state", filepath.Join(t.TempDir(), "state"))
		if err != nil {
			return fmt.Errorf("lacre audit: %w\n%s", err, out)
		}
		return nil
	})
	o.stop(dev)

	archive := filepath.Join(t.TempDir(), "archive")
	o.run("ledger", "backup", "--ledger", data, "--out", archive, "--cold", own)
	server.Close()
	if out := o.run("ledger", "verify", archive); !strings.Contains(out, "records of them in cold storage") {
		t.Errorf("the archive has no moved records:\n%s", out)
	}
	o.run("audit", "--ledger", archive, "--trust", trust, "--module", "speed", "--sample", "5%", "--strict=false")
	if out, err := o.try("ledger", "backup", "--ledger", data, "--out", archive); err == nil {
		t.Errorf("the archive was continued without its cold storage:\n%s", out)
	}
}

// address returns the address of a node's gRPC server.
func (o operator) address(id string) string {
	o.t.Helper()
	content, err := os.ReadFile(filepath.Join(o.dir, "network.json"))
	o.must(err)
	var book struct {
		Nodes []struct {
			ID      string `json:"id"`
			Address string `json:"address"`
		} `json:"nodes"`
	}
	o.must(json.Unmarshal(content, &book))
	for _, n := range book.Nodes {
		if n.ID == id {
			return n.Address
		}
	}
	o.t.Fatalf("there is no node %s", id)
	return ""
}
