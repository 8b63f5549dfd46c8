# shellcheck shell=bash
# Source this file to compare the output that a page shows with the output of its commands.
#
# On a page, a `text` block shows the output of the `sh` block before it, as it appears at a terminal. The block may
# leave out lines, and "..." stands for any text within a line. The amount of white space does not matter. Nor do the
# values that differ in every run: dates, times, digests, fingerprints, notice codes and loopback ports.

# at_terminal COMMAND...: runs the command at a pseudo-terminal, where lacre prints a summary instead of its report.
# The standard input is typed at that terminal.
at_terminal() {
  local command
  printf -v command '%q ' "$@"
  SHELL=$BASH TERM=xterm script --quiet --return --command "stty columns 100 rows 50; exec $command" /dev/null |
    sed -uE 's/\r+$//; s/.*\r//; s/\x1b\[[0-9;?]*[A-Za-z]//g' # keeps what remains on the screen
}

# comparable: copies the standard input, and replaces the values that differ in every run.
comparable() {
  sed -E 's/[[:space:]]+/ /g; s/^ //; s/ $//
    s/[0-9]{4}-[0-9]{2}-[0-9]{2}/DATE/g
    s/[0-9]{1,2} (Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)[a-z]* [0-9]{4}/DATE/g
    s/[0-9]{2}:[0-9]{2}(:[0-9]{2}(\.[0-9]+)?)?/TIME/g
    s/\b[0-9a-f]{12,}\b/DIGEST/g
    s/([0-9]{5} ){7}[0-9]{5}/FINGERPRINT/g
    s/\b([0-9A-Z]{4}-){3}[0-9A-Z]{4}\b/CODE/g
    s/127\.0\.0\.1:[0-9]+/ADDRESS/g'
}

# shows OUTPUT: fails unless the text OUTPUT has each line of the standard input, in the same order.
shows() {
  local -a printed
  local pattern next=0
  mapfile -t printed < <(comparable <<<"$1")
  while read -r pattern; do
    # shellcheck disable=SC2053 # the right side is a pattern.
    while [ "$next" -lt "${#printed[@]}" ] && [[ ${printed[next]} != $pattern ]]; do next=$((next + 1)); done
    if [ "$next" -eq "${#printed[@]}" ]; then
      printf 'the page shows a line that is missing or out of order:\n  %s\nThe output was:\n%s\n' "$pattern" "$1" >&2
      return 1
    fi
    next=$((next + 1))
  done < <(comparable | sed -E '/^(\.\.\.)?$/d; s/[][\\*?()]/\\&/g; s/\.\.\./*/g')
}
