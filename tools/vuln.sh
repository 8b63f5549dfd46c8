#!/usr/bin/env bash
# Runs govulncheck on all packages. If the check cannot run, the script fails with a distinct message, so that the
# failure is not mistaken for "no vulnerability".
set -euo pipefail
cd "$(dirname "$0")/.."
# govulncheck asks for Go's version with modules off, which ignores GOTOOLCHAIN. An older Go on the PATH would then make
# it reject the pinned standard library.
PATH=$(go env GOROOT)/bin:$PATH
status=0
bin/govulncheck ./... || status=$?
case $status in
  0 | 3) exit "$status" ;; # 3: vulnerabilities found
  *)
    echo "NOT CHECKED: govulncheck could not run; the usual cause is that the vulnerability database cannot be reached from here." >&2
    exit 2
    ;;
esac
