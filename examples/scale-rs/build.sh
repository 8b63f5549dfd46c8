#!/bin/sh
# Compiles a module in Rust to WebAssembly of profile lacre/1, and prints its SHA-256, which is the module's identity.
#
#   build.sh SOURCE.rs OUTPUT.wasm            builds a crate without dependencies with rustc
#   build.sh FOLDER/Cargo.toml OUTPUT.wasm    builds a package's library with cargo
#
#   STACK_BYTES    the size of the stack (default 4096)
#   RUSTC, CARGO   the compiler and cargo (default: Debian's, in /usr/bin)
#   WASM_LD        the linker (default wasm-ld-19)
#   LACRE          the program lacre
#
# The digest depends on these settings, on the versions of the programs, and on Cargo.lock. Keep them with the source.
set -eu

fail() {
  echo "$1" >&2
  exit 1
}

# locate PROGRAM REMEDY prints the program's absolute path, which stays valid when cargo runs in another folder.
locate() {
  path=$(command -v "$1") || fail "$1 is missing: $2"
  case $path in
  /*) echo "$path" ;;
  *) echo "$PWD/$path" ;;
  esac
}

# with_rustc OPTION... writes linked.wasm.
with_rustc() {
  "$rustc" --edition 2021 --target "$target" --crate-type cdylib --crate-name module -D warnings \
    -C opt-level=2 -C lto -C codegen-units=1 -C panic=abort \
    --remap-path-prefix "$(dirname "$source")=" "$@" "$source" -o "$tmp/linked.wasm"
}

# with_cargo OPTION... writes linked.wasm. The options apply only to the package's library, and the profile also to its
# dependencies. Cargo runs in the package's folder, where it finds .cargo/config.toml.
with_cargo() {
  cargo=$(locate "${CARGO:-/usr/bin/cargo}" "apt-get install cargo, or give its path in CARGO")
  # The module contains the paths of its sources. This wrapper removes the folders, which cargo passes for each crate.
  cat >"$tmp/wrapper" <<'END'
#!/bin/sh
exec "$@" ${CARGO_MANIFEST_DIR:+"--remap-path-prefix=$CARGO_MANIFEST_DIR="} ${OUT_DIR:+"--remap-path-prefix=$OUT_DIR="}
END
  chmod +x "$tmp/wrapper"
  (
    CDPATH='' cd -- "$(dirname "$source")"
    RUSTC=$rustc RUSTC_WRAPPER=$tmp/wrapper "$cargo" rustc --release --lib --crate-type cdylib \
      --target "$target" --target-dir "$tmp" \
      --config profile.release.overflow-checks=true --config 'profile.release.panic="abort"' \
      --config profile.release.lto=true --config profile.release.codegen-units=1 \
      --config profile.release.strip=false -- "$@" >&2
  )
  mv "$tmp/$target"/release/*.wasm "$tmp/linked.wasm"
}

# build OPTION... writes linked.wasm. Link-time optimisation removes the recursive code that formats a panic's
# message. rustc puts the stack and the data below the input, as the profile requires. The linker's warnings cannot be
# fatal, because lld 19 warns about the metadata in the libraries of rustc 1.63. A call with the wrong signature then
# traps.
build() {
  set -- -C overflow-checks=on -C target-cpu=mvp -C linker="$linker" -C linker-flavor=wasm-ld \
    -C link-arg=-zstack-size="${STACK_BYTES:-4096}" -C link-arg=--demangle -C link-arg=--no-fatal-warnings "$@"
  case $source in
  Cargo.toml | */Cargo.toml) with_cargo "$@" ;;
  *) with_rustc "$@" ;;
  esac
}

if [ $# -ne 2 ]; then
  echo "usage: $0 SOURCE.rs|FOLDER/Cargo.toml OUTPUT.wasm" >&2
  exit 2
fi
source=$1
output=$2
rm -f "$output" "${output%.wasm}.names.json" # so that a failed build leaves no old module
[ -f "$source" ] || fail "$source is not a file: give a source file, or the path of Cargo.toml"
lacre=$(locate "${LACRE:-lacre}" "put the program lacre on the PATH, or give its path in LACRE")
rustc=$(locate "${RUSTC:-/usr/bin/rustc}" "apt-get install rustc libstd-rust-dev-wasm32, or give its path in RUSTC")
linker=$(locate "${WASM_LD:-wasm-ld-19}" "apt-get install lld-19, or give the path of wasm-ld in WASM_LD")
target=wasm32-unknown-unknown
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

build
if ! "$lacre" module lower "$tmp/linked.wasm" --out "$output" >"$tmp/log" 2>&1; then
  # A second build keeps the symbols, with which the refusal names variables.
  mv "$tmp/linked.wasm" "$tmp/refused.wasm"
  build -C link-arg=--emit-relocs 2>/dev/null
  "$lacre" module lower "$tmp/refused.wasm" --symbols "$tmp/linked.wasm" --out "$output" >&2
fi
cat "$tmp/log" >&2
sha256sum <"$output" | cut -d' ' -f1
