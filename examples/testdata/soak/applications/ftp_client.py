"""Downloads a file over one control connection, again and again, and prints the server that sent it."""
import ftplib
import time

ftp = ftplib.FTP("10.0.0.100", timeout=20)
ftp.login()
while True:
    ftp.retrlines("RETR name", lambda name: print("from", name, flush=True))
    time.sleep(0.3)
