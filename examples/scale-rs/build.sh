#!/bin/sh
# Compiles a module in Rust to WebAssembly of profile lacre/1: build.sh SOURCE.rs OUTPUT.wasm
# Prints its SHA-256, which is the module's identity. The tools are part of the recipe: Debian 12's rustc 1.63.0, lld
# 19.1.7 and lacre; another version may give another digest. RUSTC and LACRE select those programs, and STACK_BYTES the
# stack's size.
set -eu
if [ $# -ne 2 ]; then
  echo "usage: $0 SOURCE.rs OUTPUT.wasm" >&2
  exit 2
fi
rm -f "$2" "${2%.wasm}.names.json" # so that a failed build leaves no old module
lacre=${LACRE:-lacre}
if ! command -v "$lacre" >/dev/null; then
  echo "$lacre is missing: put the program lacre on the PATH, or give its path in LACRE" >&2
  exit 1
fi
rustc=${RUSTC:-/usr/bin/rustc}
if ! command -v "$rustc" >/dev/null || ! command -v wasm-ld-19 >/dev/null; then
  echo "$rustc or wasm-ld-19 is missing: apt-get install rustc libstd-rust-dev-wasm32 lld-19" >&2
  exit 1
fi
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
# rustc emits only an object, so that the link step below decides the layout. Link-time optimisation puts the used
# parts of `core` in that object, and removes the formatting of panics, which is recursive.
"$rustc" --edition 2021 --target wasm32-unknown-unknown --crate-type cdylib --crate-name module --emit obj \
  -C target-cpu=mvp -C opt-level=2 -C lto -C codegen-units=1 -C panic=abort -D warnings \
  --remap-path-prefix "$(dirname "$1")=" "$1" -o "$tmp/module.o"
libraries=$("$rustc" --target wasm32-unknown-unknown --print target-libdir)
wasm-ld-19 --no-entry --stack-first -z stack-size="${STACK_BYTES:-4096}" \
  --export=abi_version --export=input_ptr --export=input_cap --export=output_ptr --export=output_cap --export=measure \
  "$tmp/module.o" "$libraries"/libcompiler_builtins-*.rlib -o "$tmp/module.wasm" 2>"$tmp/log" ||
  { cat "$tmp/log" >&2; exit 1; }
grep -v "'lib.rmeta' is neither" "$tmp/log" >&2 || true # that warning is about the library's metadata
"$lacre" module lower "$tmp/module.wasm" --out "$2" >&2
sha256sum <"$2" | cut -d' ' -f1
