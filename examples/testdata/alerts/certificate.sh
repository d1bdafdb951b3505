#!/bin/sh
# certificate.sh DAYS replaces the distributor's certificate by one that was issued a month ago, and expires in DAYS.
set -e
umask 077
cd "$(mktemp -d /run/ca.XXXXXX)"
: >index
printf '%s\n' '[ca]' default_ca=ca database=index new_certs_dir=. rand_serial=yes default_md=sha256 copy_extensions=copy policy=names \
  '[names]' commonName=supplied >ca.cnf
openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=www.example.com -addext subjectAltName=DNS:www.example.com \
  -keyout /run/cert.key -out request
openssl ca -batch -notext -config ca.cnf -selfsign -keyfile /run/cert.key -startdate "$(date -u -d '30 days ago' +%Y%m%d%H%M%SZ)" \
  -days "$1" -in request -out /run/cert.pem
