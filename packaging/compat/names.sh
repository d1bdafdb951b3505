#!/bin/bash
# Usage: names.sh SOURCE OLD NEW
#
# Compares a release, with its tree in SOURCE and its programs in OLD, with the current directory and the programs in NEW. Prints each
# Go name of client and ipvs, configuration file, command, flag, route, field, key and metric that no longer works, and fails if there is
# one. It needs apidiff and internal/tools/jsonfields in the PATH.
set -eu
here=$(cd "$(dirname "$0")" && pwd) source=$1 old=$2 new=$3 files=0 names=0
module=github.com/drover-lb/drover
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# compare KIND reports the lines of $work/old that $work/new lacks.
compare() {
  names=$((names + $(sort -u "$work/old" | wc -l)))
  comm -23 <(sort -u "$work/old") <(sort -u "$work/new") | sed "s|^|removed: $1: |"
}

check_go_api() {
  local package
  for package in client ipvs; do
    [ -d "$source/$package" ] || continue
    (cd "$source" && apidiff -w "$work/api" $module/$package) 2>"$work/log" && apidiff -incompatible "$work/api" $module/$package 2>"$work/log" ||
      echo "apidiff has failed: $(tail -n 5 "$work/log")"
  done
}

# check_file FILE PROGRAM ARGUMENT... reports a file that only the release accepts.
check_file() {
  local out
  env -C "${1%/*}" "$old/$2" "${@:3}" "$1" >/dev/null 2>&1 || return 0
  files=$((files + 1))
  out=$(env -C "${1%/*}" "$new/$2" "${@:3}" "$1" 2>&1) || echo "rejected: ${*:2} ${1#"$source"/}: $out"
}

check_files() {
  local file daemon
  while read -r file; do
    check_file "$file" drover validate
    grep -qE '^(director|cluster|vips|pools?|services|listeners):' "$file" || continue
    for daemon in director realserver distributor; do check_file "$file" drover-$daemon --check --config; done
  done < <(find "$source/packaging" "$source/examples" -name '*.yaml')
  [ $files -gt 0 ] || echo "the release accepts none of its own files"
}

# list_commands PROGRAM [COMMAND...] prints the flags and subcommands in the help texts, down to the second level.
list_commands() {
  local word
  { "$@" --help || true; if "$1" --help | grep -q -- --help-all; then "$@" --help-all; fi; } 2>/dev/null </dev/null |
    awk -v program="${1##*/}" '
      /^[A-Z]/ { section = $0 }
      program == "drover-kubernetes" && /^ +--/ { print $1 } # its help has no headings
      section ~ /OPTIONS/ && /^ +-/ {
        n = split($0, words, /[ ,]+/)
        for (i = 1; i <= n; i++) if (words[i] ~ /^--?[a-zA-Z]/) { sub(/[=\[].*/, "", words[i]); print words[i] }
      }
      # A description that is wrapped continues with a deeper indentation.
      section ~ /COMMANDS/ && /^ +[a-z]/ && !/^        / { sub(/,$/, "", $1); if ($1 != "help") print $1 }' | sort -u |
    while read -r word; do
      echo "${*:2} $word"
      if [[ $word != -* && $# -lt 3 ]]; then list_commands "$@" "$word"; fi
    done
}

check_commands() {
  local program
  for program in "$old"/drover*; do
    [ -x "$new/${program##*/}" ] || echo "removed: the program ${program##*/}"
    list_commands "$program" >"$work/old"
    list_commands "$new/${program##*/}" >"$work/new"
    compare "${program##*/}"
  done
}

search() { grep -srhoEI "$@" --exclude='*_test.go' --exclude-dir=build --exclude-dir=testdata || true; }

# check_pattern KIND PATTERN PATHS [OPTION...] compares the matches in both trees. PATHS has the places of all releases, and of this tree.
check_pattern() {
  (cd "$source" && search "${@:4}" "$2" $3) >"$work/old"
  search "${@:4}" "$2" $3 >"$work/new"
  [ -s "$work/new" ] || echo "no $1 is in $3: add its new place to names.sh"
  compare "$1"
}

# check_fields compares the JSON types of the API, and all that they contain, wherever this tree declares them.
check_fields() {
  jsonfields "$source" . cmd/internal/api api internal/admin 2>&1 || true # its error is reported like a removed field
}

# check_documents DIRECTORY FILTER compares the JSON documents in a directory.
check_documents() {
  local file
  [ -d "$source/$1" ] || return 0
  for file in "$source/$1"/*.json; do
    jq -r -f "$here/$2" "$file" >"$work/old"
    jq -r -f "$here/$2" "${file#"$source"/}" >"$work/new"
    compare "${file#"$source"/}"
  done
}

{
  check_go_api
  check_files
  check_commands
  check_fields
  check_pattern route '"(GET|POST|PUT|DELETE|PATCH) /[^" ]*"' "cmd api controller distributor realserver" --include='*.go'
  check_pattern 'field of the client' 'json:"[A-Za-z_]+' client
  check_pattern metric 'drover_[a-z_]+' docs/metrics.md
  check_pattern 'key of kubernetes.yaml' 'yaml:"[a-z_]+' "kubernetes/internal/config internal/conf/kube*"
  check_pattern 'name in Kubernetes' 'drover-lb\.github\.io/[a-z-]+' kubernetes
  check_pattern 'value of the chart' '^ *[A-Za-z]+:' kubernetes/chart/values.yaml
  check_documents docs/openapi openapi.jq
  check_documents packaging/schema schema.jq
} >"$work/broken"
if grep . "$work/broken"; then exit 1; fi
echo "ok: the Go API, the JSON fields, $files checks of configuration files, and $names other names"
