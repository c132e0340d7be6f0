"""Two hosts that speak HTTP, PostgreSQL's protocol, and UDP over IPv6 to a closed port."""

import socket
import sys
import time

if sys.argv[1] == "db":
    http, postgres = (socket.create_server(("", port)) for port in (80, 5432))
    with http.accept()[0] as connection:
        connection.recv(100)
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n" + b"x" * 100_000)
else:
    time.sleep(5)
    http = socket.create_connection(("10.0.0.1", 80))
    http.sendall(b"GET /price HTTP/1.1\r\n\r\n")
    http.makefile("rb").read()
    postgres = socket.create_connection(("10.0.0.1", 5432))
    postgres.sendall(b"Q\0\0\0\x0dSELECT 1\0")
    time.sleep(1)
    udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    udp.connect(("fd00::1", 4001))
    udp.send(b"hi")
time.sleep(60)
