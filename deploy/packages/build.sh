#!/usr/bin/env bash
# Builds dist/: a .deb, an .rpm and a .tar.gz of all programs for each architecture, and SHA256SUMS. The build is
# reproducible: the same commit and Go version give the same bytes on any machine.
#
#   deploy/packages/build.sh NFPM VERSION [ARCH...]
#
# VERSION is as `tools/release.sh version` prints it. ARCH is amd64 or arm64; the default is this machine's.
set -euo pipefail

nfpm=$(realpath "$1")
stamp=$2
shift 2
cd "$(dirname "$0")/../.."
export LC_ALL=C TZ=UTC CGO_ENABLED=0 GOFLAGS="${GOFLAGS:-} -trimpath -buildvcs=false"
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)} || {
  echo "outside a git repository, set SOURCE_DATE_EPOCH to the time that all files shall have, in seconds" >&2
  exit 1
}
export SOURCE_DATE_EPOCH
umask 022
[ $# -gt 0 ] || set -- "$(go env GOHOSTARCH)"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Both package managers order versions so that 1.2.0~rc1 is before 1.2.0, and 1.2.0+abc is after it. The commit's time
# orders the builds between two releases. A version without a number is before all others.
committed=$(date -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S)
version=${stamp/+/+$committed.}
version=$(sed -E 's/^v([0-9])/\1/; s/-dirty$/+dirty/; s/-([0-9]+)-g([0-9a-f]+)/+\1.g\2/; s/-/~/g' <<<"$version")
[[ $stamp =~ ^v?[0-9]+\.[0-9] ]] || version="0~$committed.$version"
export VERSION=$version

programs=(./cli/cmd/lacre ./services/*/cmd/*)
build() { # build ARCH DIR
  GOOS=linux GOARCH=$1 go build -ldflags "-s -w -X github.com/lacre-metrology/lacre/platform/version.version=$stamp" -o "$2/" "${programs[@]}"
}

# Architecture-independent files: the generated manual pages and completions, the units and the documentation.
common=$work/common
doc=$common/usr/share/doc/lacre
here=$work/here # the programs for this machine
build "$(go env GOHOSTARCH)" "$here"
mkdir -p "$common"/usr/{lib/{systemd/system,sysusers.d},share/{man,bash-completion/completions,fish/vendor_completions.d}} "$doc/deploy" "$common/var/lib/lacre"
cp deploy/systemd/*.{service,timer} "$common/usr/lib/systemd/system/"
cp deploy/systemd/lacre.sysusers "$common/usr/lib/sysusers.d/lacre.conf"
"$here/lacre" man "$common/usr/share/man"
gzip -9n "$common"/usr/share/man/man?/*
"$here/lacre" completion bash >"$common/usr/share/bash-completion/completions/lacre"
"$here/lacre" completion fish >"$common/usr/share/fish/vendor_completions.d/lacre.fish"
"$here/lacre" completion zsh >"$work/_lacre" # its folder depends on the distribution
cp -r README.md CHANGELOG.md SECURITY.md docs "$doc"
cp -r deploy/config deploy/monitoring deploy/ceremony.sh deploy/haproxy.cfg "$doc/deploy"
cp -r --parents examples/tables "$doc"
install -D -m 0644 -t "$common/usr/share/lacre/monitoring" deploy/monitoring/{alerts,monitor,machine,central,web}.yaml deploy/monitoring/dashboard.json
{
  cat NOTICE LICENSE
  printf '\n\n==== Go\n\n' && cat "$(go env GOROOT)/LICENSE"
  go list -deps -f '{{with .Module}}{{if .Version}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}' "${programs[@]}" | sort -u |
    while read -r module release dir; do
      printf '\n\n==== %s %s\n' "$module" "$release"
      find "$dir" -maxdepth 1 -type f -regextype posix-extended -iregex '.*/(licen[cs]e|copying|notice|patents)[^/]*' |
        sort | while read -r file; do echo && cat "$file"; done
    done
} >"$doc/LICENSES"
{
  sed 's/see LICENSE\./see LICENSES in this directory./' NOTICE
  printf '\nLICENSES also has the licence of each of these libraries.\n'
  printf 'On Debian, the Apache License is in /usr/share/common-licenses/Apache-2.0.\n'
} >"$doc/copyright"
gzip -9n <CHANGELOG.md >"$doc/changelog.gz"
printf 'lacre (%s-1) unstable; urgency=medium\n\n  * See changelog.gz.\n\n -- %s  %s\n' "$version" \
  "$(sed -n 's/^maintainer: \(.*>\).*/\1/p' deploy/packages/nfpm.yaml)" "$(date -R -d "@$SOURCE_DATE_EPOCH")" |
  gzip -9n >"$work/changelog.Debian.gz"
cp deploy/packages/lintian-overrides "$work"
extra=("$work"/{_lacre,changelog.Debian.gz,lintian-overrides}) # files that only some packages have

mkdir -p dist
rm -f dist/lacre[-_]* dist/SHA256SUMS
for arch in "$@"; do
  root=$work/$arch
  cp -r "$common" "$root"
  if [ "$arch" = "$(go env GOHOSTARCH)" ]; then cp -r "$here" "$root/usr/bin"; else build "$arch" "$root/usr/bin"; fi
  deploy/packages/sbom.sh "$version" "$root"/usr/bin/* >"$root/usr/share/doc/lacre/sbom.cdx.json"
  chmod -R u=rwX,go=rX "$root" "${extra[@]}"
  find "$root" "${extra[@]}" -exec touch --no-dereference --date "@$SOURCE_DATE_EPOCH" {} +
  for packager in deb rpm; do
    (cd deploy/packages && ARCH=$arch ROOT=$root WORK=$work "$nfpm" package --config nfpm.yaml --packager "$packager" --target ../../dist/) >/dev/null
  done
  install -D -m 0644 "$work/_lacre" "$root/usr/share/zsh/site-functions/_lacre"
  tar --create --directory "$root" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --format=ustar usr var |
    gzip -9n >"dist/lacre_${version}_linux_$arch.tar.gz"
done
cd dist
sha256sum lacre* | tee SHA256SUMS
