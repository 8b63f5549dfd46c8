#!/usr/bin/env bash
# Lints the shell scripts with ShellCheck and the Python files with Flake8, except those in tools/unlinted.txt.
set -euo pipefail
cd "$(dirname "$0")/.."

# find_scripts INTERPRETER PATTERN...: prints the files that match a pattern, or whose first line names the interpreter.
find_scripts() {
  {
    git ls-files --cached --others --exclude-standard "${@:2}"
    git grep --untracked -InE "^#!.*[/ ]$1( |$)" | awk -F : '$2 == 1 {print $1}'
  } | sort -u | grep -vxFf tools/unlinted.txt
}

find_scripts '(ba)?sh' '*.sh' '*.bash' | tr '\n' '\0' | xargs -0 shellcheck --external-sources
find_scripts python3 '*.py' | tr '\n' '\0' | xargs -0 flake8 --max-line-length 119
