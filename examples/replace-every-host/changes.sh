#!/bin/sh
# Usage: changes.sh add PREFIX | changes.sh check
# Adds real servers until it is stopped, and records each exit status; or compares this record with the specification.
record=../client/outcomes
if [ "$1" = add ]; then
	for n in $(seq 250); do
		drover server add ledger "$2.$n"
		echo "$? $2.$n" >>$record
		sleep 0.5
	done
	exec sleep infinity
fi
drover save | grep -o '10\.0\.[1-9]\.[0-9]*' | awk '
	FILENAME == "-"                      { present[$1]; next }
	$1 == 0 && !($2 in present)          { print "lost: " $2; wrong++ }
	$1 != 0 && $1 != 5 && $2 in present  { print "rejected, but in force: " $2; wrong++ }
	$1 == 0                              { made++ }
	END                                  { print made + 0 " changes acknowledged, " wrong + 0 " wrong outcomes"; exit wrong > 0 }
' - $record
