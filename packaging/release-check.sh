#!/bin/bash
# Usage: release-check.sh DIR TARGET...
#
# Makes each target, even after another one has failed, and ends with a table. DIR keeps the output and the result of each target for the
# current sources, so the next run omits those that have passed. Fails unless all have passed.
set -euo pipefail
git() { command git -c safe.directory="$PWD" "$@"; }
reject() { echo "release-check.sh: $1" >&2; exit 2; }

[ $# -ge 2 ] || reject "expected a directory and at least one target; run make release-check, and name targets in PARTS or omit it"

# Settings such as ROWS, FORMER or make -i would record a pass for less than a whole part. So a part only gets the variables that locate
# programs, caches and downloads.
environment=(CI=true) # a missing program fails a test
for name in $(compgen -e); do
  case $name in
  PATH | HOME | USER | TMPDIR | XDG_*_HOME | GO | GOROOT | GOPATH | GOCACHE | GOMODCACHE | GOPROXY | GONOSUMDB | GOSUMDB | GOTOOLCHAIN | \
    GOPRIVATE | GONOPROXY | GOINSECURE | *_proxy | *_PROXY | SSL_CERT_* | *_CA_BUNDLE | NODE_EXTRA_CA_CERTS | MAMBA_* | CONDA* | \
    KERNEL_SOURCE)
    environment+=("$name=${!name}") ;;
  esac
done

# Prints the commit, with a hash of any uncommitted changes.
identify_sources() {
  local changes
  changes=$(git diff --binary HEAD && git ls-files -z --others --exclude-standard | xargs -0r sha256sum)
  git log -1 --abbrev=12 --format="%h${changes:++$(sha256sum <<<"$changes" | head -c 8)}"
}

sources=$(identify_sources)
dir=$1/$sources parts=("${@:2}") job=
mkdir -p "$dir"

record() { echo "$((SECONDS - began)) $1" >"$dir/$part.result"; }
print_row() { printf '%-22s %-12s %4d:%02d\n' "$1" "$2" $(($3 / 60)) $(($3 % 60)); }

finish() {
  local part seconds result total=0 overall=passed
  printf '\n%-22s %-12s %7s\n' PART RESULT MIN:SEC
  for part in "${parts[@]}"; do
    seconds=0 result='not run'
    [ ! -s "$dir/$part.result" ] || read -r seconds result <"$dir/$part.result"
    print_row "$part" "$result" "$seconds"
    total=$((total + seconds))
    [ "$result" = passed ] || overall=FAILED
  done
  print_row "$sources" $overall $total
  grep -ls "using Debian's kernel instead" "$dir"/*.log | sed 's|.*/||; s|\.log$| ran on the real clock, because the virtual kernel is missing.|' || true
  echo "The output of each part is in $dir."
  [ $overall != passed ] || exit 0
  echo "The same command continues with the parts that have not passed."
  exit 1
}

interrupt() {
  if [ -n "$job" ]; then
    kill -- "-$job" 2>/dev/null || true
    wait "$job" || true
    record interrupted
  fi
  finish
}

trap interrupt INT TERM HUP
set -m # each part is a process group
for part in "${parts[@]}"; do
  if grep -qs ' passed$' "$dir/$part.result"; then continue; fi
  echo "$(date +%T) make $part >$dir/$part.log"
  began=$SECONDS result=passed
  env -i "${environment[@]}" make "$part" >"$dir/$part.log" 2>&1 </dev/null &
  job=$!
  wait $job || result=FAILED
  job=
  if [ "$(identify_sources)" != "$sources" ]; then
    echo "The sources have changed during $part, so its result does not count."
    break
  fi
  record $result
  [ $result = passed ] || tail -n 30 "$dir/$part.log"
done
finish
