#!/usr/bin/env bash
# Runs govulncheck on all packages. If the check cannot run, the script fails with a distinct message, so that the
# failure is not mistaken for "no vulnerability".
#
# VULNDB_VERSION replaces the live database with that version of its source, the module golang.org/x/vulndb.
set -euo pipefail
cd "$(dirname "$0")/.."

not_checked() {
  echo "NOT CHECKED: $*" >&2
  exit 2
}

arguments=(./...)
if [ -n "${VULNDB_VERSION:-}" ]; then
  module=golang.org/x/vulndb@$VULNDB_VERSION
  # Outside the workspace, the download leaves go.work.sum unchanged.
  go -C / mod download "$module" || not_checked "cannot download $module. Try VULNDB_VERSION=latest."
  listing=$(go -C / list -m -f '{{.Time.Format "2006-01-02"}} {{.Dir}}' "$module") ||
    not_checked "cannot find the downloaded $module. Check GOPROXY and try again."
  read -r date directory <<<"$listing"
  # govulncheck would accept an empty directory and find nothing.
  reports=("$directory"/data/osv/GO-*.json)
  [ -f "${reports[0]}" ] || not_checked "$module has no reports in data/osv. Choose another version."
  echo "Checking the ${#reports[@]} reports published by $date. Later reports are not checked."
  arguments=(-db "file://$directory/data/osv" ./...)
fi

status=0
bin/govulncheck "${arguments[@]}" || status=$?
case $status in
  0 | 3) exit "$status" ;; # 3: vulnerabilities found
  *)
    not_checked "govulncheck could not run. If it cannot reach its database, set VULNDB_VERSION=latest" \
      "to use the module proxy's copy, which may be older."
    ;;
esac
