#!/bin/sh
# certificate.sh DAYS replaces the distributor's certificate.
umask 077
exec openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=www.example.com -addext subjectAltName=DNS:www.example.com \
  -days "$1" -keyout /run/cert.key -out /run/cert.pem
