# Functions for the steps of a test. Source this file.

say() { echo "== $(cut -d. -f1 /proc/uptime) s: $*"; }

# until_ok COMMAND...: repeat a command until it succeeds, for up to five minutes
until_ok() {
  end=$(($(cut -d. -f1 /proc/uptime) + 300))
  while [ "$(cut -d. -f1 /proc/uptime)" -lt $end ]; do
    if "$@" >/run/last 2>&1; then return; fi
    sleep 0.2
  done
  say "timed out: $*"
  cat /run/last
  exit 1
}

# last_lines N COMMAND...: print the end of the output of a command, or all of it if the command fails. A pipe would hide that failure.
last_lines() (
  count=$1
  shift
  "$@" >/run/output || { cat /run/output; exit 1; }
  tail -n "$count" /run/output
)
