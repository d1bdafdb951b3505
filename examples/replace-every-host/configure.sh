#!/bin/sh
# Usage: configure.sh VOTER...
# Writes drover.yaml of this host with these voters.
set -eu
name=$(uname -n)
address() { sed -n "s/ $1\$//p" /etc/hosts; }
{
	case $name in d*) echo "director: {interface: eth0}" ;; *) echo "pool: web" ;; esac
	echo "cluster:"
	echo "  name: $name"
	echo "  address: $(address "$name")" # required once the host is no longer a voter
	echo "  key_file: cluster.key"
	echo "  lease: 3s" # while one voter restarts, a stall of the other one would cost a short lease
	case $name in d3 | d4 | web2) echo "  existing: true" ;; esac # a new host must not found a cluster
	echo "  voters:"
	for voter; do
		case $voter in d*) director=true ;; *) director=false ;; esac
		echo "    - {name: $voter, address: $(address "$voter"), director: $director}"
	done
} >drover.new
mv drover.new drover.yaml
