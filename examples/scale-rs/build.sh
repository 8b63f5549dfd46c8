#!/bin/sh
# Compiles a module in Rust to WebAssembly of profile lacre/1: build.sh SOURCE.rs OUTPUT.wasm
# Prints its SHA-256, which is the module's identity. The compiler is part of the recipe: Debian 12's rustc 1.63.0 and
# lld 19.1.7; another version gives another digest. RUSTC selects another compiler, and STACK_BYTES the stack's size.
set -eu
if [ $# -ne 2 ]; then
  echo "usage: $0 SOURCE.rs OUTPUT.wasm" >&2
  exit 2
fi
rustc=${RUSTC:-/usr/bin/rustc}
if ! command -v "$rustc" >/dev/null || ! command -v wasm-ld-19 >/dev/null; then
  echo "$rustc or wasm-ld-19 is missing: apt-get install rustc libstd-rust-dev-wasm32 lld-19" >&2
  exit 1
fi
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
# rustc emits only an object, because its own link step adds exports and a growable memory. Link-time optimisation
# puts the used parts of `core` in that object, and removes the formatting of panics, which needs indirect calls.
"$rustc" --edition 2021 --target wasm32-unknown-unknown --crate-type cdylib --crate-name module --emit obj \
  -C target-cpu=mvp -C opt-level=2 -C lto -C codegen-units=1 -C panic=abort -D warnings \
  --remap-path-prefix "$(dirname "$1")=" "$1" -o "$tmp/module.o"
wasm-ld-19 --no-entry --stack-first -z stack-size="${STACK_BYTES:-4096}" --no-growable-memory --strip-all \
  --export=abi_version --export=input_ptr --export=input_cap --export=output_ptr --export=output_cap --export=measure \
  --compress-relocations "$tmp/module.o" -o "$tmp/module.wasm"
cat "$tmp/module.wasm" >"$2"
sha256sum "$tmp/module.wasm" | cut -d' ' -f1
