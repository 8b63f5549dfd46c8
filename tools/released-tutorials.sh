#!/usr/bin/env bash
# Runs the tutorials of a release with today's programs. RELEASE is a version or a commit.
#
#   tools/released-tutorials.sh RELEASE DIR    # DIR has today's programs
#
# If a tutorial needs an edit to pass, put that edit in tools/upgrade-steps.patch, as `git diff` prints it in a checkout
# of the release. Each edit must be an upgrade step of the changelog, or the new wording of a message. A new release
# deletes the patch.
set -euo pipefail
usage='usage: tools/released-tutorials.sh RELEASE DIR'
root=$(realpath "$(dirname "$0")/..")
commit=$("$root/tools/release.sh" commit "${1:?$usage}")
programs=$(realpath "${2:?$usage}")
patch=$root/tools/upgrade-steps.patch
export GOTOOLCHAIN=local

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
git -C "$root" archive "$commit" | tar -x -C "$tree"
cd "$tree"
if [ -e "$patch" ]; then
  git init --quiet # inside another repository, git apply would silently skip every file
  git apply "$patch"
fi

failed=()
for script in docs/tutorials/*.sh; do
  case ${script##*/} in
  processes.sh) continue ;;          # a library
  founding.sh) argument=$programs ;; # it starts the services too
  *) argument=$programs/lacre ;;
  esac

  if "$script" "$argument" >output 2>&1 </dev/null; then
    echo "$script passes"
  else
    tail -n 30 output >&2
    failed+=("$script")
  fi
done
if [ "${#failed[@]}" -gt 0 ]; then
  echo "these tutorials of $1 fail with today's programs: ${failed[*]}" >&2
  exit 1
fi
