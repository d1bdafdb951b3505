#!/bin/sh
# licenses.sh [MODULE]: print the licenses and notices of Go and of all linked modules. MODULE is the directory of a nested module, such
# as kubernetes. GO is the Go command.
set -eu
cd "$(dirname "$0")/../${1:-}"
go=${GO:-go}
export GOOS=linux CGO_ENABLED=0

# section MODULE DIR: print the license files of a module
section() {
  found=
  for f in "$2"/*; do
    case $(basename "$f" | tr '[:lower:]' '[:upper:]') in
    LICENSE* | LICENCE* | COPYING* | COPYRIGHT* | NOTICE* | PATENTS*) [ -f "$f" ] || continue ;;
    *) continue ;;
    esac
    found=1
    printf '\n================ %s: %s\n\n' "$1" "${f##*/}"
    cat "$f"
  done
  [ -n "$found" ] || { echo "licenses.sh: $1 has no license file in $2" >&2; exit 1; }
}

modules=$($go list -deps -f '{{with .Module}}{{if not (or .Main (eq .Path "github.com/drover-lb/drover"))}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}' ./cmd/... | LC_ALL=C sort -u)
cat <<'END'
The programs of Drover contain Go's runtime and standard library, and the modules below. Each is under its own license, and its source is
available under its name and version, such as by "go mod download MODULE@VERSION".
END
root=$($go env GOROOT)
[ -f "$root/LICENSE" ] || root=$($go list -m -f '{{.Dir}}' golang.org/x/sys) # has the same license; some distributions move the file of Go
section Go "$root"
echo "$modules" | while read -r path version dir; do section "$path $version" "$dir"; done
