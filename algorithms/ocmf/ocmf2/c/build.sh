#!/bin/sh
# Compiles the module with the common recipe and a larger stack, and prints its SHA-256: build.sh OUTPUT.wasm
set -eu
here=$(cd "$(dirname "$0")" && pwd)
STACK_BYTES=8192 sh "$here/../../../abi/build.sh" "$here/ocmf.c" "$@"
