#!/bin/sh
# vuln.sh DIR [ARGUMENT...]: install govulncheck in DIR and run it on all packages. If the module or the vulnerability
# database is unreachable, the check is skipped with a message; in CI, only for the database.
# A known vulnerability in code that Drover calls is a failure.
set -eu
cd "$(dirname "$0")/.."
dir=$1
shift
skip() { echo "govulncheck is skipped: $1" >&2; exit 0; }
if ! why=$(GOBIN=$dir timeout 300 "${GO:-go}" install golang.org/x/vuln/cmd/govulncheck@v1.11.0 2>&1); then
  [ -z "${CI:-}" ] || { echo "$why" >&2; exit 1; }
  skip "it cannot be installed here: $(echo "$why" | tail -n 1)"
fi
status=0
out=$("$dir/govulncheck" "$@" ./... 2>&1) || status=$?
case $status:$out in
1:*"fetching vulnerabilities: "* | 1:*"unrecognized vulndb format"*) skip "its database cannot be reached: $(echo "$out" | tail -n 1)" ;;
esac
echo "$out"
exit "$status"
