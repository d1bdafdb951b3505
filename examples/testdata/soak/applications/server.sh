#!/bin/sh -e
# Runs one of Debian's servers in the foreground, with its data in a new directory.
cd "$(mktemp -d)"
chmod 755 .
case $1 in
ftp)
	mkdir empty files
	hostname >files/name
	printf '%s\n' listen=YES anonymous_enable=YES ftp_username=daemon "anon_root=$PWD/files" "secure_chroot_dir=$PWD/empty" \
		no_anon_password=YES pasv_min_port=50000 pasv_max_port=50100 seccomp_sandbox=NO isolate=NO isolate_network=NO >conf
	exec vsftpd "$PWD/conf" ;;
redis)
	exec redis-server --protected-mode no --save '' ;;
mariadb)
	small=--loose-innodb-buffer-pool-size-max=128M # by default, it reserves more address space than user-mode Linux has
	mariadb-install-db --no-defaults --datadir="$PWD/data" --skip-test-db --innodb-log-file-size=8M $small >/dev/null
	echo "CREATE USER 'check'@'10.0.0.%';" >init.sql
	exec mariadbd --no-defaults $small --user=root --datadir="$PWD/data" --socket=/run/mariadb.sock --init-file="$PWD/init.sql" \
		--skip-name-resolve --innodb-buffer-pool-size=16M --innodb-log-file-size=8M --innodb-use-native-aio=0 ;;
postgresql)
	chown nobody .
	bin=$(ls -d /usr/lib/postgresql/*/bin | tail -1)
	exec setpriv --reuid nobody --regid nogroup --clear-groups sh -ec \
		"$bin/initdb --no-sync -A reject data >/dev/null; exec $bin/postgres -D data -h '*' -k '' -c dynamic_shared_memory_type=mmap" ;;
ldap)
	: >conf
	exec slapd -d 0 -f conf -h ldap:/// ;;
imap)
	printf '%s\n' 'protocols = imap' 'listen = *' 'ssl = no' "base_dir = $PWD/run" "state_dir = $PWD/state" 'log_path = /dev/stderr' \
		'passdb {' 'driver = static' '}' 'service imap-login {' 'service_count = 0' 'process_min_avail = 1' '}' >conf # no process per check
	exec dovecot -F -c conf ;;
esac
