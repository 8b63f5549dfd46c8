#!/bin/sh
# Compiles SOURCE.c to SOURCE.wasm, a module of profile lacre/1: sh build.sh [SOURCE.c]
#
# CC and WASM_LD select the compiler and the linker, and STACK_BYTES the size of the stack (default 4096).
# A module is identified by its SHA-256, which depends on both programs. Keep their versions with the source.
set -eu

fail() {
  printf '%s\n' "$@" >&2
  exit 1
}

here=$(dirname "$0")
source=${1:-$here/@NAME@.c}
if [ $# -gt 1 ] || [ "$source" = "${source%.c}" ]; then
  fail "usage: sh build.sh [SOURCE.c]"
fi
[ -f "$source" ] || fail "$source does not exist"
output=${source%.c}.wasm
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

installed() { command -v "$1" >/dev/null; }

# try_compiler PROGRAM sets cc and ld. If they cannot build a module, it fails and sets problem.
try_compiler() {
  cc=$1
  installed "$cc" || return 1
  if ! "$cc" --target=wasm32 -x c -c - -o "$tmp/empty.o" </dev/null 2>/dev/null; then
    problem="$cc cannot compile for WebAssembly: it is not clang, or it lacks the wasm32 target."
    return 1
  fi
  if [ -n "${WASM_LD:-}" ]; then
    ld=$WASM_LD
    installed "$ld" || fail "WASM_LD is $ld, but there is no such program."
    return 0
  fi
  major=$("$cc" -dumpversion)
  major=${major%%.*}
  for ld in "wasm-ld-$major" "$("$cc" -print-prog-name=wasm-ld)"; do
    if installed "$ld"; then return 0; fi
  done
  problem="$cc was found, but not the linker wasm-ld, which is in the package lld or lld-$major."
  return 1
}

# find_compiler tries CC if it is set. Otherwise it tries clang, and then clang-N from the newest version down.
find_compiler() {
  if [ -n "${CC:-}" ]; then
    problem="CC is $CC, but there is no such program."
    try_compiler "$CC"
    return
  fi
  problem="The compiler clang was not found."
  if try_compiler clang; then return 0; fi
  version=50
  while [ "$version" -ge 13 ]; do
    if try_compiler "clang-$version"; then return 0; fi
    version=$((version - 1))
  done
  return 1
}

# --stack-first puts the stack and the data below the input, as the profile requires.
link_module() {
  "$ld" --no-entry --stack-first -z stack-size="${STACK_BYTES:-4096}" --strip-all --compress-relocations "$@" \
    "$tmp/module.o" -o "$tmp/module.wasm"
}

find_compiler || fail "$problem" \
  "Install clang and lld 13 or later, or give their paths in CC and WASM_LD:" \
  "  Debian, Ubuntu  apt-get install clang lld" \
  "  Fedora          dnf install clang lld" \
  "  macOS           brew install llvm lld; export CC=\"\$(brew --prefix llvm)/bin/clang\""

# -mcpu=mvp excludes the extensions of WebAssembly. Without strength reduction, loops run faster in the sandbox.
"$cc" --target=wasm32 -mcpu=mvp -std=c11 -O2 -mllvm -disable-lsr -ffreestanding -fno-builtin -nostdlib \
  -Wall -Wextra -I "$here" -c "$source" -o "$tmp/module.o"
link_module || fail "A module has no library. If memset or memcpy is undefined, fill or copy the array in a loop."

# The memory must not be able to grow. Older linkers have no flag for that, so find the smallest maximum that fits.
pages=1
until link_module --max-memory=$((pages * 65536)) 2>/dev/null; do
  pages=$((pages + 1))
  [ "$pages" -le 64 ] || fail "The module needs more than 4 MiB of memory. Reduce SAMPLES or its arrays."
done
cat "$tmp/module.wasm" >"$output"
echo "built $output with $("$cc" --version | head -n 1) and $("$ld" --version)"
