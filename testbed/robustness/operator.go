package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	commandTimeout = 15 * time.Second
	againAfter     = 200 * time.Millisecond
)

// operator performs a network operator's tasks with the lacre command, passing files between the steps. It retries
// each step until it succeeds, because faults continue meanwhile.
type operator struct {
	network *network
	say     func(string, ...any)
	drafts  int
}

// lacre runs the lacre command and returns its standard output.
func (o *operator) lacre(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	c := exec.CommandContext(ctx, filepath.Join(o.network.bin, "lacre"), args...) //nolint:gosec // our own program.
	var stdout, stderr bytes.Buffer
	c.Stdout, c.Stderr = &stdout, &stderr
	if err := c.Run(); err != nil {
		return "", fmt.Errorf("lacre %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return stdout.String(), nil
}

// until calls the given function until it succeeds or ctx ends.
func (o *operator) until(ctx context.Context, what string, try func(context.Context) error) error {
	for {
		last := try(ctx)
		if last == nil {
			o.say("operator: %s", what)
			return nil
		}
		if err := devnet.Pause(ctx, againAfter); err != nil {
			return fmt.Errorf("%s: %w; last error: %w", what, err, last)
		}
	}
}

// record drafts a statement, signs it with the given key files, and submits it.
func (o *operator) record(ctx context.Context, keys []string, draft ...string) error {
	what := strings.Join(draft[:3], " ")
	var file string
	err := o.until(ctx, "drafted "+what, func(ctx context.Context) error {
		var err error
		file, err = o.draft(ctx, draft...)
		return err
	})
	if err != nil {
		return err
	}
	signed, err := o.sign(ctx, file, keys...)
	if err != nil {
		return err
	}
	// Submitting the same statement again returns its existing position.
	return o.until(ctx, "recorded "+what, func(ctx context.Context) error {
		_, err := o.lacre(ctx, "statement", "submit", signed, "--network", o.network.live())
		return err
	})
}

// draft runs a command that writes a draft, and returns its file.
func (o *operator) draft(ctx context.Context, command ...string) (string, error) {
	dir := filepath.Join(o.network.live(), "drafts")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	o.drafts++
	file := filepath.Join(dir, strconv.Itoa(o.drafts)+".json")
	_, err := o.lacre(ctx, append(command, "--out", file)...)
	return file, err
}

// sign signs a draft with the given key files, and returns the path of the signed file.
func (o *operator) sign(ctx context.Context, draft string, keys ...string) (string, error) {
	digest, err := o.lacre(ctx, "approval", "show", draft, "--digest")
	if err != nil {
		return "", err
	}
	signed := strings.TrimSuffix(draft, ".json") + ".dsse"
	args := []string{"statement", "sign", draft, "--digest", strings.TrimSpace(digest), "--network",
		o.network.live(), "--out", signed}
	for _, key := range keys {
		args = append(args, "--key", key)
	}
	_, err = o.lacre(ctx, args...)
	return signed, err
}

// roots returns the root key files of a majority of the organisations.
func (o *operator) roots() []string {
	var keys []string
	for _, id := range founders[:(o.network.layout.replicas+1)/2+1] { // the majority must allow for the newcomer too
		keys = append(keys, o.network.KeyPath(id))
	}
	return keys
}

// trusted extends the trust bundle in the network's directory until its digest is not the outdated one. The clients'
// bundle does not count, because the next configuration is drafted from the files in that directory.
func (o *operator) trusted(ctx context.Context, outdated digest.Digest) error {
	return o.until(ctx, "the trust bundle is up to date", func(ctx context.Context) error {
		var failures []error
		for _, id := range o.network.current() {
			if o.network.processes[id].running() {
				failures = append(failures, o.update(ctx, id))
			}
			kept, err := o.network.keptTrust()
			if err != nil {
				return err
			}
			if kept.Digest() != outdated {
				return nil
			}
		}
		return errors.Join(append(failures, errors.New("the trust bundle has not changed"))...)
	})
}

// extended updates the trust bundle after a configuration was recorded.
func (o *operator) extended(ctx context.Context) error {
	kept, err := o.network.keptTrust()
	if err != nil {
		return err
	}
	return o.trusted(ctx, kept.Digest())
}

// update extends the trust bundle with a replica's configurations.
func (o *operator) update(ctx context.Context, id string) error {
	node, err := o.network.Node(id)
	if err != nil {
		return err
	}
	if _, err = o.lacre(ctx, "trust", "update", "--network", o.network.live(), "--server", node.Address, "--spki",
		node.SPKI); err != nil {
		return err
	}
	kept, err := o.network.keptTrust()
	if err != nil {
		return err
	}
	if known := o.network.trusted(); kept.Digest() == known.Digest() || len(kept.Epochs()) < len(known.Epochs()) {
		return nil // a client may have learnt more meanwhile
	}
	o.network.believe(kept)
	return nil
}
