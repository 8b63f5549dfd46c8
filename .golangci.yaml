# What is checked and why. Every suppression names its linter and gives its reason (nolintlint).
version: "2"

run:
  timeout: 15m

linters:
  default: none
  enable:
    # wrong code
    - bodyclose
    - copyloopvar
    - durationcheck
    - errcheck
    - errorlint
    - gocritic
    - gosec
    - govet
    - ineffassign
    - makezero
    - nilerr
    - staticcheck
    - unparam
    - unused
    - wastedassign
    # the conventions in CONTRIBUTING.md
    - forbidigo
    - misspell
    - nolintlint
    - revive
    - unconvert
    - usestdlibvars
  settings:
    errcheck:
      check-type-assertions: true
      exclude-functions:
        # Reading is over when these are deferred; nothing can be lost. Files that were written are synced and closed with care.
        - (net.Conn).Close
        - (net.Listener).Close
        - (io.Closer).Close
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^os\.Exit$
          msg: only main exits; return an error
        - pattern: ^log\.(Fatal|Panic|Print).*$
          msg: use slog, and return errors
        - pattern: ^slog\.New(JSON|Text)Handler$
          msg: log through internal/system/logqueue, so that an unread log stops nothing
        - pattern: ^(tls\.(Load)?X509KeyPair|x509\.Parse\w+PrivateKey)$
          msg: read keys through internal/settings/keyfile, which accepts them however an editor saved them
        - pattern: ^time\.Sleep$
          msg: wait for the event; in tests use testing/synctest
        - pattern: ^testing\..*\.Skip(f|Now)?$
          msg: a test that does not run proves nothing
        - pattern: ^time\.Now$
          msg: pure code reads no clock
        - pattern: ^rand\.\w+$
          pkg: ^crypto/rand$
          msg: tests take keys from internal/testing/testrand and seeds from core/testseed
        - pattern: ^rand\.((Ui|I)nt\w*|\w*Float\d+|N|Perm|Read|Shuffle)$
          pkg: ^math/rand(/v2)?$
          msg: tests take keys from internal/testing/testrand and seeds from core/testseed
        - pattern: ^\w+\.GenerateKey$
          pkg: ^crypto/
          msg: tests take keys from internal/testing/testrand and seeds from core/testseed
    gocritic:
      enabled-tags: [diagnostic, performance]
      disabled-checks:
        - hugeParam # values are copied on purpose where that makes ownership plain
        - rangeValCopy
        - commentedOutCode # formulas in comments look like code to it
    gosec:
      excludes:
        - G104 # errcheck's business
        - G115 # conversions are guarded by the decoders' bounds; flagging each hides the rest
        - G304 # paths are the operator's configuration, never input from the network
    govet:
      enable-all: true
      disable:
        - fieldalignment # fields are ordered for the reader
        - shadow # err in an inner scope is idiom
    misspell:
      locale: UK
      ignore-rules: [valor] # Portuguese for "value"
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: early-return
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
        - name: waitgroup-by-value
  exclusions:
    generated: strict
    rules:
      - path: _test\.go$
        linters: [bodyclose, errcheck, gosec, unparam]
      - path: (^|/)main\.go$ # main exits
        linters: [forbidigo]
        text: os\.Exit
      - path: ^(tools|examples)/ # run by developers, on files that they name
        linters: [gosec]
      - path: ^algorithms/sim/ # a simulator wants reproducible randomness from a printed seed, not secrets
        linters: [gosec]
        text: G404
      - path: (_test|test/[^/]+|/logqueue/logqueue)\.go$
        linters: [forbidigo]
        text: internal/system/logqueue
      - path: _test\.go$|(^|/)keyfile/
        linters: [forbidigo]
        text: internal/settings/keyfile
      # Only the pure modules are without a clock.
      - path-except: ^(core|algorithms)/
        linters: [forbidigo]
        text: pure code reads no clock
      # Only tests and their helper packages need seeds. Examples show what a user would write.
      - path-except: (_test|test/[^/]+)\.go$
        linters: [forbidigo]
        text: internal/testing/testrand
      - path: (^|/)example_test\.go$|ordering/bft/gate_test\.go$
        linters: [forbidigo]
        text: internal/testing/testrand

formatters:
  enable:
    - gofmt

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
