#!/usr/bin/env bash
# Rebuilds every algorithm module, and the routines that replace floating point, from the C sources and compares them
# byte for byte with the committed ones. It also checks that the sources are formatted by clang-format, with one
# statement per line. The result depends on the compiler (Debian clang and lld 19.1.7). Without that compiler, the
# script reports that it compared nothing.
set -euo pipefail
cd "$(dirname "$0")/.."
routines=internal/toolchain/lower/routines
if ! command -v clang-19 >/dev/null || ! command -v wasm-ld-19 >/dev/null; then
  if [ -n "${REQUIRE_CLANG:-}" ]; then
    echo "clang-19 and lld-19 are required here, and missing" >&2
    exit 1
  fi
  echo "NOT REBUILT: clang-19 and lld-19 are not installed; the committed modules were not compared with their sources"
  exit 0
fi
if command -v clang-format-19 >/dev/null; then
  find algorithms -name '*.[ch]' -exec clang-format-19 --dry-run --Werror {} +
  clang-format-19 --style=file:algorithms/.clang-format --dry-run --Werror "$routines"/c/*.[ch]
elif [ -n "${REQUIRE_CLANG:-}" ]; then
  echo "clang-format-19 is required here, and missing" >&2
  exit 1
else
  echo "NOT CHECKED: clang-format-19 is not installed; how the sources are laid out was not compared"
fi
rebuilt=$(mktemp -d)
trap 'rm -rf "$rebuilt"' EXIT

# compare COMMITTED DIGEST: fails unless the committed module equals the rebuilt one, which has that digest.
compare() {
  if ! cmp "$rebuilt/$(basename "$1")" "$1"; then
    echo "$1 is $(sha256sum "$1" | cut -d' ' -f1), its source gives $2 with $(clang-19 --version | head -n 1)" >&2
    exit 1
  fi
  echo "$1 matches its source: sha256 $2"
}

digest=$(sh "$routines/c/build.sh" "$rebuilt/routines.wasm")
compare "$routines/routines.wasm" "$digest"

count=0
for source in $(find algorithms cli/tests -path '*/c/*.c' | sort); do # NAME/c/NAME.c gives NAME/NAME.wasm
  folder=$(dirname "$source")
  name=$(basename "$source" .c)
  committed=$(dirname "$folder")/$name.wasm
  if [ -e "$folder/build.sh" ]; then # a recipe of its own
    digest=$(sh "$folder/build.sh" "$rebuilt/$name.wasm")
  else
    digest=$(sh algorithms/abi/build.sh "$source" "$rebuilt/$name.wasm")
  fi
  compare "$committed" "$digest"
  count=$((count + 1))
done
if [ "$count" -eq 0 ]; then
  echo "no module's source found" >&2
  exit 1
fi
