#!/usr/bin/env bash
# Reads the table of releases, platform/version/releases.txt. It uses no git tags.
#
#   tools/release.sh all            prints the version of every release, oldest first
#   tools/release.sh newest         prints the version of the newest release
#   tools/release.sh commit NAME    prints the commit of release NAME, or NAME itself if it is not a version
#   tools/release.sh version        prints the version of the working tree, as package version describes it
set -euo pipefail
cd "$(dirname "$0")/.."
table=platform/version/releases.txt

all() {
  awk '/^[0-9]/ {print $1}' "$table"
}

newest() {
  all | tail -n 1
}

commit() {
  local name=${1:?want a version or a commit}
  if [[ ! $name =~ ^[0-9]+\.[0-9] ]]; then
    echo "$name"
  elif ! awk -v version="$name" '$1 == version {print $2}' "$table" | grep .; then
    echo "there is no release $name; $table lists the releases" >&2
    exit 2
  fi
}

version() {
  local release build=devel changes=
  release=$(newest)
  if [ -e .git ] && git rev-parse HEAD >/dev/null 2>&1; then
    build=$(git rev-parse HEAD | cut -c 1-8)
    changes=$(git status --porcelain)
  fi
  if [ -n "$changes" ]; then
    echo "$release+$build.dirty"
  elif [ "$(commit "$release")" = HEAD ]; then
    echo "$release"
  else
    echo "$release+$build"
  fi
}

case ${1:-} in
all | newest | commit | version) "$@" ;;
*)
  echo 'tools/release.sh: want the arguments "all", "newest", "commit NAME" or "version"' >&2
  exit 2
  ;;
esac
