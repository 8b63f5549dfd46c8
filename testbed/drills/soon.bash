# Source this file to wait for a condition in a test script. internal/testing/testwait is the same for Go tests.

# A test script must never act on the network that its user works with.
unset LACRE_NETWORK LACRE_TRUST LACRE_STRICT

# soon [--while PID] COMMAND...: retries the command until it succeeds, and leaves its output in the file "said" in
# $work. It fails and prints the last output after five minutes, or as soon as the process PID has ended.
soon() {
  local pid=$$ end=$((SECONDS + 300)) said=${work:-.}/said status problem=
  local output=$said.${#FUNCNAME[@]} # a nested call uses another file
  if [ "$1" = --while ]; then
    pid=$2
    shift 2
  fi
  while :; do
    kill -0 "$pid" 2>/dev/null || problem="process $pid has ended" # the command still gets one more attempt
    [ "$SECONDS" -lt "$end" ] || problem="300 s have passed"
    status=0
    : >"$said"
    "$@" >"$output" 2>&1 || status=$?
    cat "$output" >>"$said" # the command may have written to "said" itself
    rm "$output"
    [ "$status" -ne 0 ] || return 0
    [ -z "$problem" ] || break
    sleep 0.2
  done
  printf 'stopped waiting for "%s": %s. Its last output, with exit code %d:\n' "$*" "$problem" "$status" >&2
  cat "$said" >&2
  return 1
}

# exceeds N COMMAND...: the command prints a number greater than N.
exceeds() {
  local number
  number=$("${@:2}")
  echo "$number, want more than $1"
  [ "$number" -gt "$1" ]
}

# dev_ready PID FILE: waits until `lacre dev`, whose output goes to FILE, is ready.
dev_ready() { soon --while "$1" awk '{print} /^ready/ {ready = 1} END {exit !ready}' "$2"; }
