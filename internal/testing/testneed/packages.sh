#!/bin/sh
# Reports which of the programs that the tests use are missing. Programs are named by their Debian package.
#
#   packages.sh list TIER...          prints the packages of the tiers
#   packages.sh missing PACKAGE...    prints those that are missing or too old, on one line
#
# Both exit with code 2 if a name is unknown. The Go tests, the Makefile and .ci/install all use this table.
set -euf

# Each row has a package, the first tier that uses it, and a command that succeeds if the package is usable. The tiers
# are "test" (`make test`, where the package is optional), "gate" (`.ci/run`) and "all" (`.ci/run all`).
# shellcheck disable=SC2016 # the commands are expanded when they run.
table='
clang-19                test  command -v clang-19
gcc                     test  command -v gcc
libc++-19-dev-wasm32    test  command -v clang-19 && test -f "${WASI_SYSROOT:-/usr}/lib/wasm32-wasi/libc++abi.a"
libc6-dev               test  gcc -E -include stdio.h -
libclang-rt-19-dev      test  test -f "$(clang-19 -print-resource-dir)/include/sanitizer/asan_interface.h"
libclang-rt-19-dev-wasm32 test  test -f "$(clang-19 --target=wasm32-wasi -print-libgcc-file-name)"
libssl-dev              test  gcc -E -include openssl/evp.h -
lld-19                  test  command -v wasm-ld-19
nodejs                  test  command -v node
openssl                 test  openssl version | grep "^OpenSSL [3-9]"
python3-cryptography    test  python_imports cryptography
spin                    test  spin -V | grep "^Spin Version"
sqlite3                 test  command -v sqlite3
swtpm                   test  command -v swtpm
swtpm-tools             test  command -v swtpm_setup && command -v swtpm_localca
wasi-libc               test  command -v clang-19 && test -f "${WASI_SYSROOT:-/usr}/lib/wasm32-wasi/libc.a"

chromium                gate  has_chromium
clang-format-19         gate  command -v clang-format-19
curl                    gate  command -v curl
flake8                  gate  command -v flake8
fonts-dejavu-core       gate  find /usr/share/fonts -name DejaVuSans.ttf | grep .
git                     gate  command -v git
make                    gate  command -v make
mypy                    gate  python_imports mypy
node-typescript         gate  command -v tsc
postgresql              gate  command -v initdb || find /usr/lib/postgresql -name initdb | grep .
python3-asn1crypto      gate  python_imports asn1crypto
python3-myst-parser     gate  python_imports myst_parser
python3-sphinx          gate  python_imports sphinx
python3-sphinx-rtd-theme gate  python_imports sphinx_rtd_theme
shellcheck              gate  command -v shellcheck

cargo                   all   command -v "${CARGO:-/usr/bin/cargo}"
dbus                    all   command -v dbus-daemon
docker-compose          all   docker compose version || command -v docker-compose
docker.io               all   command -v docker
dpkg-dev                all   test -n "${BEARSSL:-}" || command -v dpkg-source
e2fsprogs               all   command -v mkfs.ext4 || test -x /usr/sbin/mkfs.ext4
firefox-esr             all   command -v firefox-esr
gcc-arm-none-eabi       all   command -v arm-none-eabi-gcc
gnuplot-nox             all   command -v gnuplot
graphviz                all   command -v dot
haproxy                 all   command -v haproxy || test -x /usr/sbin/haproxy
iproute2                all   command -v ss
jq                      all   command -v jq
librust-libm-dev        all   find /usr/share/cargo/registry -maxdepth 1 -name "libm-0.2.*" | grep .
libstd-rust-dev-wasm32  all   test -n "${RUSTC:-}" || test -d /usr/lib/rustlib/wasm32-unknown-unknown
lintian                 all   command -v lintian
mmdebstrap              all   command -v mmdebstrap
nftables                all   command -v nft || test -x /usr/sbin/nft
opensc                  all   command -v pkcs11-tool
pgbouncer               all   command -v pgbouncer || test -x /usr/sbin/pgbouncer
picolibc-arm-none-eabi  all   arm-none-eabi-gcc --specs=picolibc.specs -E -include string.h -
procps                  all   command -v pgrep
prometheus              all   command -v promtool
protobuf-compiler       all   command -v protoc
protobuf-compiler-grpc  all   command -v grpc_python_plugin
python3-grpcio          all   python_imports grpc
python3-protobuf        all   python_imports google.protobuf
qemu-system-arm         all   command -v qemu-system-arm
qemu-user               all   command -v qemu-arm && command -v qemu-aarch64
rustc                   all   command -v "${RUSTC:-/usr/bin/rustc}"
softhsm2                all   command -v softhsm2-util
strace                  all   command -v strace
systemd                 all   test -x /usr/lib/systemd/systemd
'

# The tests run the system's Python, because another one on the PATH may lack the system's modules. A PATH without any
# python3 still hides it, as it hides every other program.
python_imports() {
  command -v python3 && /usr/bin/python3 -c "import sys, $1; sys.exit(sys.version_info < (3, 11))"
}

has_chromium() {
  command -v chromium || command -v chromium-browser || command -v google-chrome ||
    test -d /Applications/Chromium.app || test -d '/Applications/Google Chrome.app'
}

fail() {
  echo "internal/testing/testneed/packages.sh: $1" >&2
  exit 2
}

list() {
  for wanted; do
    packages=$(echo "$table" | while read -r package tier _; do
      if [ "$tier" = "$wanted" ]; then echo "$package"; fi
    done)
    [ -n "$packages" ] || fail "unknown tier \"$wanted\", want test, gate or all"
    echo "$packages"
  done
}

missing() {
  absent=
  for wanted; do
    probe=$(echo "$table" | while read -r package _ command; do
      if [ "$package" = "$wanted" ]; then echo "$command"; fi
    done)
    [ -n "$probe" ] || fail "unknown package \"$wanted\"; add it to the table"
    if ! (eval "$probe") </dev/null >/dev/null 2>&1; then
      absent="$absent $wanted"
    fi
  done
  echo "${absent# }"
}

case ${1:-} in
list | missing) "$@" ;;
*) fail 'want the arguments "list TIER..." or "missing PACKAGE..."' ;;
esac
