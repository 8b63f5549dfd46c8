#!/bin/sh
# Builds a module of profile lacre/1, and names it after the first source: sh build.sh [ENTRY.c [SOURCE.c...]]
# A source may also be a .cpp file, in C++ without exceptions or run-time type information.
# sh build.sh --print-compiler prints the compiler that a build would use.
#
#   CFLAGS        more options for the compiler, such as -I and -D, quoted as in a shell
#   CHECKS_OFF    checks to switch off: null, bounds, overflow or shift. NAME applies to all sources, and NAME:PATTERN
#                 to those that match, as in CHECKS_OFF='shift overflow:vendor/*'. README.md describes the checks.
#   STACK_BYTES   the size of the stack (default 65536)
#   WASI_SYSROOT  the folder with wasi-libc's include and lib (default /usr)
#   CC, WASM_LD   the compiler and the linker
#   LACRE         the program lacre
#
# A module is identified by its SHA-256, which depends on these settings and on the versions of the programs and of
# the libraries that it uses. Keep them with the source.
set -eu

fail() {
  printf '%s\n' "$@" >&2
  exit 1
}

here=$(dirname "$0")
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

installed() { command -v "$1" >/dev/null; }

# try_compiler PROGRAM sets cc, major and ld. If they cannot build a module, it fails and sets problem.
try_compiler() {
  cc=$1
  installed "$cc" || return 1
  if ! "$cc" --target=wasm32 -x c -c - -o "$tmp/empty" </dev/null 2>/dev/null; then
    problem="$cc cannot compile for WebAssembly: it is not clang, or it lacks the wasm32 target."
    return 1
  fi
  major=$("$cc" -dumpversion)
  major=${major%%.*}
  if [ -n "${WASM_LD:-}" ]; then
    ld=$WASM_LD
    installed "$ld" || fail "WASM_LD is $ld, but there is no such program."
    return 0
  fi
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

require_compiler() {
  find_compiler || fail "$problem" \
    "Install clang and lld 13 or later, or give their paths in CC and WASM_LD:" \
    "  Debian, Ubuntu  apt-get install clang lld" \
    "  Fedora          dnf install clang lld" \
    "  macOS           brew install llvm lld; export CC=\"\$(brew --prefix llvm)/bin/clang\""
}

# find_libc sets libc, libc_target and libc_headers, or fails.
find_libc() {
  sysroot=${WASI_SYSROOT:-/usr}
  for libc_target in wasm32-wasip1 wasm32-wasi; do
    libc=$sysroot/lib/$libc_target/libc.a
    libc_headers=$sysroot/include/$libc_target
    [ -d "$libc_headers" ] || libc_headers=$sysroot/include
    if [ -f "$libc" ]; then return 0; fi
  done
  return 1
}

# applies ENTRY SOURCE succeeds if an entry of CHECKS_OFF applies to the source.
applies() {
  # shellcheck disable=SC2254 # the entry has a pattern.
  case $1 in
  *:*) case $2 in ${1#*:}) ;; *) return 1 ;; esac ;;
  esac
}

# validate_checks_off SOURCE... refuses an entry of CHECKS_OFF that would have no effect.
validate_checks_off() (
  set -f
  for entry in ${CHECKS_OFF:-}; do
    case ${entry%%:*} in
    null | bounds | overflow | shift) ;;
    *) fail "CHECKS_OFF has the unknown check \"${entry%%:*}\"." \
      "The checks are null, bounds, overflow and shift. Separate them with spaces." ;;
    esac
    for source; do
      if applies "$entry" "$source"; then continue 2; fi
    done
    fail "CHECKS_OFF has \"$entry\", but that pattern matches none of the sources: $*"
  done
)

# is_on CHECK SOURCE succeeds unless CHECKS_OFF switches the check off for the source.
is_on() (
  set -f
  for entry in ${CHECKS_OFF:-}; do
    if [ "${entry%%:*}" = "$1" ] && applies "$entry" "$2"; then return 1; fi
  done
)

# These warnings prove a mistake, so they stop the build.
mistakes='return-type uninitialized array-bounds division-by-zero shift-count-overflow shift-count-negative
  integer-overflow constant-conversion return-stack-address unsequenced implicit-function-declaration int-conversion
  incompatible-pointer-types'

# compile_checked SOURCE OPTION... is like compile, but adds the checks. A cast and a division are always checked. Only
# functions that are declared inline are inlined, so that a trap can be traced to its function.
compile_checked() {
  set -- "$@" -finline-hint-functions -fsanitize=integer-divide-by-zero,signed-integer-overflow
  for warning in $mistakes; do set -- "$@" "-Werror=$warning"; done
  set -- "$@" -Wno-error=incompatible-pointer-types-discards-qualifiers # a lost const changes no value
  if ! is_on overflow "$1"; then
    set -- "$@" -fsanitize-recover=signed-integer-overflow -DLACRE_WRAPPING -include "$here/lacre_checks.h"
  fi
  if is_on null "$1"; then set -- "$@" -fsanitize=null,pointer-overflow; fi
  if is_on shift "$1"; then set -- "$@" -fsanitize=shift-exponent; fi
  if is_on bounds "$1"; then
    set -- "$@" -fsanitize=array-bounds,vla-bound -D_LIBCPP_HARDENING_MODE=_LIBCPP_HARDENING_MODE_FAST
    # In older compilers, this check can trap on a correct pointer that points into one of two arrays.
    if [ "$major" -ge 19 ]; then set -- "$@" -fsanitize=local-bounds; fi
  fi
  # Without this option, newer compilers do not check an array at the end of a struct, such as input.sample.
  if [ "$major" -ge 15 ]; then set -- "$@" -fstrict-flex-arrays=1; fi
  compile "$@"
}

# compile SOURCE OPTION... compiles one file. -mcpu=mvp excludes the extensions of WebAssembly. Without strength
# reduction, loops run faster in the sandbox. The bytes must not depend on the folder or on the time. Nor should they
# depend on this machine's mathematical library, with which the compiler evaluates built-in functions; only C++'s
# <cmath> still uses those. The sanitizer makes a cast trap if the number does not fit into the integer. -fwrapv would
# remove some of its other checks.
compile() {
  case $1 in
  *.c) set -- -std=gnu11 -c "$@" ;;
  *) set -- -std=gnu++17 -fno-exceptions -fno-rtti ${with_libc:+-isystem "$libc_headers/c++/v1"} -c "$@" ;;
  esac
  if [ -n "$with_libc" ]; then
    set -- "$@" --target="$libc_target" -idirafter "$libc_headers"
  else
    set -- --target=wasm32 -ffreestanding "$@"
  fi
  eval "set -- \"\$@\" ${CFLAGS:-}"
  "$cc" -mcpu=mvp -O2 -mllvm -disable-lsr -fno-builtin -nostdlibinc -Wall -Wextra -Wfloat-conversion \
    -I "$here" -Wno-builtin-macro-redefined -D__FILE__=__FILE_NAME__ -D__BASE_FILE__=__FILE_NAME__ \
    -D__DATE__='"Jan  1 1970"' -D__TIME__='"00:00:00"' -D__TIMESTAMP__='"Thu Jan  1 00:00:00 1970"' \
    -fsanitize=float-cast-overflow -fsanitize-minimal-runtime -fno-sanitize-recover=all \
    ${with_runtime:+-include "$here/lacre_runtime.h"} "$@" -fno-fast-math -ffp-contract=off -fno-wrapv
}

# warn_of_abs SOURCE OPTION... warns of abs with a floating-point or a wider argument. The compiler notices that only
# with built-in functions, which compile leaves out. The source has compiled, so an error here would mean nothing.
warn_of_abs() {
  compile "$@" -fsyntax-only -fhosted -fbuiltin -Wno-everything -Wabsolute-value || true
}

# wraps MACRO prints the linker's option for each function that the headers wrap with the macro.
wraps() { sed -n "s/^$1(\([a-z_]*\),.*/--wrap=\1/p" "$here/lacre_runtime.h" "$here/lacre_checks.h"; }

# link_objects OPTION... writes linked.wasm. --stack-first puts the stack and the data below the input, as the profile
# requires.
link_objects() {
  set -- "$@" "$tmp"/*.o
  if [ -n "$with_libc" ]; then
    if [ -n "$with_cpp" ]; then set -- "$@" "${libc%.a}++.a" "${libc%.a}++abi.a"; fi
    set -- "$@" "$libc"
    builtins=$("$cc" --target="$libc_target" -print-libgcc-file-name)
    if [ -f "$builtins" ]; then set -- "$@" "$builtins"; fi
    for option in $(wraps WATCH_HEAP); do set -- "$@" "$option"; done
    if is_on null ""; then
      for option in $(wraps CHECK_NULL); do set -- "$@" "$option"; done
    fi
  fi
  "$ld" --no-entry --stack-first -z stack-size="${STACK_BYTES:-65536}" --fatal-warnings "$@" -o "$tmp/linked.wasm"
}

# build SOURCE... compiles the sources and links them in the given order. lacre.h defines input, parameter and value
# as macros, unless the source needs those names for something else.
build() {
  number=1000
  for source; do
    number=$((number + 1))
    object=$tmp/$number-${source##*/}.o
    if compile_checked "$source" -o "$object" -DLACRE_MACROS 2>"$tmp/warnings"; then
      cat "$tmp/warnings" >&2
      warn_of_abs "$source" -DLACRE_MACROS
    else
      compile_checked "$source" -o "$object" || return 1
      warn_of_abs "$source"
    fi
  done
  printf '#include "lacre_checks.h"\n' >"$tmp/runtime.c"
  (CFLAGS='' && compile "$tmp/runtime.c" -o "$tmp/runtime.o" -DLACRE_RUNTIME_SOURCE) || return 1
  link_objects
}

if [ "$*" = --print-compiler ]; then
  require_compiler
  printf '%s\n' "$cc"
  exit
fi

[ $# -gt 0 ] || set -- "$here/@NAME@.c"
stem=${1%.*}
with_cpp=
for source; do
  case $source in
  [!-]*.c) ;;
  [!-]*.cpp) with_cpp=yes ;;
  *) fail "$source is not a source file." "usage: sh build.sh [ENTRY.c [SOURCE.c...]]" ;;
  esac
  rm -f "$stem.wasm" "$stem.names.json" # before any failure, so that none leaves an old module
  [ -f "$source" ] || fail "$source does not exist"
done
for header in lacre_float.h lacre_runtime.h lacre_checks.h; do
  [ -f "$here/$header" ] || fail "$header is not beside build.sh. Copy it from the same starter folder."
done
validate_checks_off "$@"
require_compiler

lacre=${LACRE:-lacre}
installed "$lacre" || fail "$lacre was not found. Put the program lacre on the PATH, or give its path in LACRE."

# wasi-libc is used only if the sources do not build without it, so that installing it changes no module.
with_libc=
with_runtime=
if build "$@" 2>"$tmp/log"; then
  cat "$tmp/log" >&2
elif find_libc; then
  with_libc=yes
  with_runtime=yes
  build "$@" || fail "The build failed. Give all source files as arguments, and their include folders in CFLAGS." \
    "On Debian, __divti3 and its like are in libclang-rt-$major-dev-wasm32, and C++ needs libc++-$major-dev-wasm32."
else
  cat "$tmp/log" >&2
  fail "The build failed. If it lacks a standard header or function, it needs wasi-libc, which is not in $sysroot:" \
    "  Debian, Ubuntu  apt-get install wasi-libc libclang-rt-$major-dev-wasm32" \
    "  other systems   install wasi-libc or the WASI SDK, and set WASI_SYSROOT to its sysroot"
fi

# If there are constructors, the linker wraps every export, which the profile forbids. Let measure call them instead.
if grep -q '\.command_export' "$tmp/linked.wasm"; then
  with_runtime=yes
  build "$@"
fi

# A second link keeps the symbols, with which a refusal names variables. It has no influence on the module.
mv "$tmp/linked.wasm" "$tmp/module.wasm"
link_objects --emit-relocs 2>/dev/null || true
"$lacre" module lower "$tmp/module.wasm" --symbols "$tmp/linked.wasm" --out "$stem.wasm" || exit 1
echo "built $stem.wasm with $("$cc" --version | head -n 1) and $("$ld" --version)"
if [ -n "${CHECKS_OFF:-}" ]; then printf 'checks that are off: %s\n' "$CHECKS_OFF"; fi
