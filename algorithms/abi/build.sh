#!/bin/sh
# Compiles a module in C to WebAssembly of profile lacre/1: build.sh SOURCE.c OUTPUT.wasm
# Prints its SHA-256, which is the module's identity. The compiler is part of the recipe: Debian clang and lld 1:19.1.7;
# another version gives another digest. STACK_BYTES sets the size of the stack (default 4096).
set -eu
if [ $# -ne 2 ]; then
  echo "usage: $0 SOURCE.c OUTPUT.wasm" >&2
  exit 2
fi
here=$(cd "$(dirname "$0")" && pwd)
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
# Strength reduction is off: it hides from the compiler of the sandbox that neighbouring loads share one address.
clang-19 --target=wasm32 -mcpu=mvp -std=c11 -O2 -mllvm -disable-lsr -ffreestanding -fno-builtin -nostdlib \
  -Wall -Wextra -Werror -DLACRE_MACROS -I "$here" -c "$1" -o "$tmp/module.o"
# --stack-first puts stack and data below the input, which so lies last.
wasm-ld-19 --no-entry --stack-first -z stack-size="${STACK_BYTES:-4096}" --no-growable-memory --strip-all \
  --compress-relocations "$tmp/module.o" -o "$tmp/module.wasm"
cat "$tmp/module.wasm" >"$2"
sha256sum "$tmp/module.wasm" | cut -d' ' -f1
