#!/bin/sh
# Runs fail2ban with the shipped action, for failed logins in login.log.
set -eu
mkdir -p fail2ban/action.d fail2ban/filter.d
cp drover.conf fail2ban/action.d/
touch login.log
cat >fail2ban/fail2ban.conf <<END
[Definition]
loglevel = INFO
logtarget = STDOUT
syslogsocket = auto
allowipv6 = auto
socket = $PWD/fail2ban.sock
pidfile = $PWD/fail2ban.pid
dbfile = None
END
printf '[Definition]\nfailregex = bad password from <ADDR>\ndatepattern = ^{EPOCH}\n' >fail2ban/filter.d/login.conf
cat >fail2ban/jail.conf <<END
[login]
enabled = true
filter = login
backend = polling
logpath = $PWD/login.log
maxretry = 3
bantime = 1h
action = drover[connection="--director https://10.0.0.5:9443,https://10.0.0.6:9443 --token-file $PWD/token --ca-file $PWD/api.pem"]
END
exec fail2ban-server -c "$PWD/fail2ban" -f start
