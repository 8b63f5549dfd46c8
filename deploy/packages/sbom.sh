#!/usr/bin/env bash
# Prints a software bill of materials in CycloneDX 1.5 JSON. It lists the Go release and every module that the programs
# link, as their embedded build information records them. It has no time or serial number, so it is reproducible.
#
#   deploy/packages/sbom.sh VERSION PROGRAM...
set -euo pipefail

version=$1
shift
linked=$(go version -m "$@" | awk '$1 == "dep" {print $2, $3} /^[^\t].*: go/ {print "stdlib", substr($NF, 3)}' |
  LC_ALL=C sort -u)
if [ -z "$linked" ]; then
  echo "no Go build information in $*" >&2
  exit 1
fi

cat <<END
{
  "bomFormat": "CycloneDX",
  "specVersion": "1.5",
  "version": 1,
  "metadata": {
    "component": {
      "type": "application", "name": "lacre", "version": "$version", "licenses": [{"license": {"id": "Apache-2.0"}}]
    }
  },
  "components": [
END
while read -r module release; do
  printf '    {"type": "library", "name": "%s", "version": "%s", "purl": "pkg:golang/%s@%s"},\n' \
    "$module" "$release" "$module" "${release//+/%2B}"
done <<<"$linked" | sed '$s/,$//'
printf '  ]\n}\n'
