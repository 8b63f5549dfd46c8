#!/bin/sh
# Compiles the routines to WebAssembly, and prints the module's SHA-256: build.sh OUTPUT.wasm
# The compiler is part of the recipe: Debian clang and lld 1:19.1.7.
set -eu
if [ $# -ne 1 ]; then
  echo "usage: $0 OUTPUT.wasm" >&2
  exit 2
fi
here=$(cd "$(dirname "$0")" && pwd)
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
# Address 0 is an ordinary address. Unrolled loops would cost more fuel for short copies.
for name in f32 f64 integer; do
  clang-19 --target=wasm32 -mcpu=mvp -std=c11 -O2 -ffreestanding -fno-builtin -nostdlib \
    -fno-delete-null-pointer-checks -fno-unroll-loops \
    -Wall -Wextra -Werror -c "$here/$name.c" -o "$tmp/$name.o"
done
wasm-ld-19 --no-entry -z stack-size=0 --initial-memory=65536 --no-growable-memory --strip-all --keep-section=name \
  --compress-relocations "$tmp/f32.o" "$tmp/f64.o" "$tmp/integer.o" -o "$tmp/routines.wasm"
cat "$tmp/routines.wasm" >"$1"
sha256sum "$tmp/routines.wasm" | cut -d' ' -f1
