#!/usr/bin/env bash
# Runs the tests of the committed vectors, including the results and fuel of every built-in module, on 32-bit and
# 64-bit ARM under qemu-user. It fails if a listed test fails, is skipped or does not exist.
#
#   tools/arm.sh [arm] [arm64]    # default: both
set -euo pipefail
cd "$(dirname "$0")/.."
unset LACRE_GOLDEN LACRE_RECORD LACRE_SCRIPTS # these would replace the committed vectors

# Each entry is a package followed by its tests.
selected=(
  'sandbox TestBuiltInModuleVectors TestCallVectors'
  'sandbox/fuel TestInstrumentGolden'
  'sandbox/profile TestProfileVectors'
  'algorithms/abi TestInputGolden'
  'core/approval TestGolden'
  'core/claim TestGolden'
  'core/completeness TestCompletenessVectors'
  'core/digest TestGoldenVectors'
  'core/envelope TestDSSEVector TestGoldenEnvelope'
  'core/evidence TestGolden'
  'core/forensic TestConsideredVectors'
  'core/governance TestGoldenConfigurations TestGoldenExpiry'
  'core/heartbeat TestGolden'
  'core/receipt TestFormVectors TestHeadVector TestVerdictVectors TestS8_TheRegisterProvesAStandingComplete'
  'core/receipt TestGoldenVectors TestGoldenStanding TestGoldenCorrections TestGoldenResealed'
  'core/sample TestGolden TestMeterVectors'
  'core/signature TestGoldenVectors'
  'core/state TestGolden TestGoldenRecovery TestGoldenRegister TestLedgersOfEarlierBuildsReplay'
  'core/state TestC5_ScriptsGiveTheBlocksOfTheReleasedBuild'
  'core/state TestC5_ScriptsGiveTheBlocksOfRecordVersion5 TestC5_ScriptsGiveTheBlocksOfRecordVersion6'
  'core/tlog TestGoldenVectors'
  'core/trust TestGoldenBundle'
  'core/vector TestGoldenVectors'
  'meter/conformance TestVectorsConform'
  'platform/workbook TestPositionsDoNotOverflow'
  'services/public/page/answer TestRenewalVectors'
)

fail() {
  printf '%s\n' "$@" >&2
  exit 1
}

# run ARCH PACKAGE TEST...
run() {
  local arch=$1 package=$2 pattern output name
  shift 2
  pattern=$(IFS='|' && echo "^($*)\$")
  output=$(GOOS=linux GOARCH=$arch GOARM=7 go test -vet=off -count=1 -v -timeout 30m \
    -exec "qemu-${arch/arm64/aarch64}" -run "$pattern" "./$package" 2>&1) || fail "$output" "$arch: $package failed"
  [[ $output != *'--- SKIP: '* ]] || fail "$output" "$arch: a test of $package was skipped"
  for name; do
    [[ $output == *"--- PASS: $name ("* ]] || fail "$arch: $package has no test $name"
  done
  echo "$arch: ${output##*$'\n'}"
  passed=$((passed + $#))
}

[ $# -gt 0 ] || set -- arm arm64
passed=0
for arch; do
  for entry in "${selected[@]}"; do
    read -ra words <<<"$entry"
    run "$arch" "${words[@]}"
  done
done
echo "$passed passed, 0 failed"
