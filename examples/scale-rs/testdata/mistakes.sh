#!/usr/bin/env bash
# Builds mistakes.rs with rustc and with cargo, and checks that no mistake gives a value. examples/check.sh runs it.
set -euo pipefail

here=$(realpath "$(dirname "$0")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
printf 'signal\n1\n2\n' >two.csv

fail() {
  echo "$1" >&2
  cat said >&2
  exit 1
}

run() { # run MODULE MISTAKE EXCESS
  lacre module run "$1" --schema "$here/mistakes.json" --recording two.csv --rate 10 --scale 1 \
    --parameter "mistake=$2" --parameter "excess=$3" >said 2>&1
}

gives_value() { # gives_value MODULE MISTAKE EXCESS VALUE
  run "$1" "$2" "$3" || fail "$1, mistake $2: the run failed"
  grep -q "^ *value  *$4\$" said || fail "$1, mistake $2: want the value $4"
}

panics() { # panics MODULE MISTAKE
  if run "$1" "$2" 1; then fail "$1, mistake $2: the run succeeded"; fi
  grep -q '^two.csv: EXECUTION_FAILED' said || fail "$1, mistake $2: want EXECUTION_FAILED"
  if grep -q '^ *value ' said; then fail "$1, mistake $2: want no value"; fi
  grep -q 'trapped: a panic in Rust' said || fail "$1, mistake $2: want a panic as the cause"
  grep -q -E ' "(module|mistakes)::run' said || fail "$1, mistake $2: want the function's name"
}

# The package has a dependency outside its folder, and the profile that many packages for WebAssembly have.
mkdir -p first/package first/dependency/src
cp "$here/mistakes.rs" "$here/../lacre.rs" first/package
cat >first/package/Cargo.toml <<'END'
package = { name = "mistakes", version = "1.0.0", edition = "2021" }
lib = { path = "mistakes.rs" }
dependencies = { dependency = { path = "../dependency", optional = true } }
features = { default = ["dependency"] }

[profile.release]
overflow-checks = false
strip = true
END
echo 'package = { name = "dependency", version = "1.0.0", edition = "2021" }' >first/dependency/Cargo.toml
echo '#![no_std] pub fn add(a: i32, b: i32) -> i32 { a + b }' >first/dependency/src/lib.rs
"$here/../build.sh" first/package/mistakes.rs rustc.wasm
"$here/../build.sh" first/package/Cargo.toml cargo.wasm

values=([1]=2147483647 $((1 << 62)) 0 2147483647 $((1 << 62)) 2147483647 128 1 0 0 2 1)
for module in rustc.wasm cargo.wasm; do
  for mistake in "${!values[@]}"; do
    gives_value "$module" "$mistake" 0 "${values[mistake]}"
    panics "$module" "$mistake"
  done
done
in_dependency=13
gives_value cargo.wasm "$in_dependency" 0 2147483647
panics cargo.wasm "$in_dependency"

# Cargo's build does not depend on the folder of the package or of its dependency.
cp -r first "second folder"
"$here/../build.sh" "second folder/package/Cargo.toml" again.wasm
cmp cargo.wasm again.wasm

# A dependency that is named may wrap, and the package itself still may not.
printf '[profile.release.package.dependency]\noverflow-checks = false\n' >>first/package/Cargo.toml
"$here/../build.sh" first/package/Cargo.toml wrapping.wasm
gives_value wrapping.wasm "$in_dependency" 1 -2147483648
panics wrapping.wasm 1

# A refusal for size names the table, with rustc and with cargo.
mkdir large
cp "$here/../lacre.rs" large
sed 's/^    let sum: i64 = .*/    let sum = WIDE_TABLE[input.sample(0, 0) as usize % WIDE_TABLE.len()];/' \
  "$here/../thermometer.rs" >large/large.rs
echo "static WIDE_TABLE: [i64; 9000] = [$(seq -s, 1000000000000000001 1000000000000009000)];" >>large/large.rs
cat >large/Cargo.toml <<'END'
package = { name = "large", version = "1.0.0", edition = "2021" }
lib = { path = "large.rs" }
END
for source in large/large.rs large/Cargo.toml; do
  if "$here/../build.sh" "$source" large.wasm >said 2>&1; then fail "$source: the build succeeded"; fi
  grep -q WIDE_TABLE said || fail "$source: want the table's name"
done
