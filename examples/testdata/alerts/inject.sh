#!/bin/sh
# inject.sh OPTION... runs strace on this host's director, to inject faults into its system calls.
exec strace -f -qq -o /dev/null "$@" -p "$(pgrep -f '^[^ ]*drover-director --config standalone.yaml')"
