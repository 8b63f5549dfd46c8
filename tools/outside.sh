#!/usr/bin/env bash
# Uses the project as an outside user would, from a plain git URL without tags: installs lacre and runs its demo,
# imports the SDK into a new module, and builds an example separately. It takes only `go`, git and this commit from
# the checkout.
set -euo pipefail
cd "$(dirname "$0")/.."
module=github.com/lacre-metrology/lacre
most=15 # modules that a program with the SDK needs, this one among them

dir=$(mktemp -d)
trap 'chmod -R u+w "$dir"; rm -rf "$dir"' EXIT
git init --quiet --bare --initial-branch=main "$dir/lacre.git"
git -C "$dir/lacre.git" config receive.shallowUpdate true
git push --quiet "$dir/lacre.git" HEAD:refs/heads/main
git config --file "$dir/gitconfig" "url.file://$dir/lacre.git.insteadOf" "https://$module"
cp -R examples/verify-go core/testdata/receipts "$dir"

export GIT_CONFIG_GLOBAL=$dir/gitconfig GOPRIVATE=$module GOWORK=off GOFLAGS="-mod=mod ${GOFLAGS:-}" GOBIN=$dir/bin
export GOTOOLCHAIN=local
cd "$dir"

echo "--- go install $module/cli/cmd/lacre@latest"
go install "$module/cli/cmd/lacre@latest"
bin/lacre version
bin/lacre demo

echo "--- a program that imports the SDK"
mkdir meter && cd meter
go mod init example.org/meter
cat >main.go <<'EOF'
package main

import "github.com/lacre-metrology/lacre/meter"

func main() { _ = meter.Config{} }
EOF
go get "$module/meter@latest"
go build .
needed=$(go list -deps -f '{{with .Module}}{{.Path}}{{end}}' . | sort -u | grep -v '^example.org' | grep -c .)
echo "it needs $needed modules"
[ "$needed" -le "$most" ] || { echo "more than $most: something new came into the SDK's imports" >&2; exit 1; }

echo "--- examples/verify-go without this repository beside it"
cd "$dir/verify-go"
go mod edit -dropreplace "$module" -droprequire "$module"
go get "$module/core/receipt@latest"
go run . "$dir/receipts/trust.bundle" "$dir/receipts/measurement.receipt"
