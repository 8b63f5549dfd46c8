#!/usr/bin/env bash
# Builds the manual's site from the Markdown in the repository. `make docs` runs it; see CONTRIBUTING.md#the-manual.
#
#   tools/site/build.sh LACRE DIR
#
# LACRE is the program whose help becomes the reference of all commands. The site replaces DIR.
set -euo pipefail

lacre=$(realpath "$1")
site=$(realpath -m "$2")
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The site's sources keep their places in the repository, so that relative links still hold.
mkdir "$work/source"
git ls-files -z --cached --others --exclude-standard '*.md' 'docs/*.svg' 'docs/*.png' |
  tar --create --null --ignore-failed-read --files-from - | tar --extract --directory "$work/source"
mv "$work/source/README.md" "$work/source/index.md"
"$lacre" man --markdown "$work/source/docs/reference/commands"

# Debian's Sphinx belongs to the system's Python. Any warning fails the build.
/usr/bin/python3 -B -m sphinx -q -W --keep-going -c tools/site -d "$work/cache" "$work/source" "$work/site"
rm -rf "$site"
mv "$work/site" "$site"
