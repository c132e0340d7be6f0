"""Small TCP programs that say what becomes of their connections. The first argument chooses one."""

import os
import socket
import sys
import threading
import time

FILE = bytes(range(250)) * 1000


def report(error):
    # One write, since threads report at once.
    sys.stdout.write(f"OSError {error.errno}\n" if type(error) is OSError else f"{type(error).__name__}\n")


def answer(connection):
    try:
        while data := connection.recv(99):
            connection.sendall(data)
    except OSError as error:
        report(error)


def send_file(connection):
    with connection:
        connection.sendall(FILE)


def accept(handle):
    listener = socket.create_server(("", 80))
    while True:
        threading.Thread(target=handle, args=[listener.accept()[0]], daemon=True).start()


def talk(name, is_silent=False):
    """Keeps one connection, and the file /up while that works."""
    while True:
        try:
            with socket.create_connection((name, 80), 4) as connection:
                connection.settimeout(None)
                print("is connected to", connection.getpeername()[0])
                open("/up", "w").close()
                while (is_silent or connection.send(b"x")) and connection.recv(99):
                    time.sleep(1)
        except OSError as error:
            report(error)
        if os.path.exists("/up"):
            os.remove("/up")
        time.sleep(1)


def forward(address, client):
    """Passes one short HTTP request on."""
    with client:
        request = client.recv(9999)
        try:
            with socket.create_connection((address, 80)) as server:
                server.sendall(request)
                client.sendall(server.makefile("rb").read())
        except OSError:
            client.sendall(b"HTTP/1.0 502 Bad\r\n\r\n<head><title>502</title></head><h1>502 Bad Gateway</h1>")


def download(name, seconds_max):
    files = []

    def fetch():
        with socket.create_connection((name, 80)) as connection:
            files.append(connection.makefile("rb").read())

    start = time.monotonic()
    threads = [threading.Thread(target=fetch) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    took = time.monotonic() - start
    print(f"took {took:.2f} s")
    sys.exit(files != [FILE] * 4 or took > float(seconds_max))


match sys.argv[1:]:
    case ["serve"]:
        print("starts")
        print("has the address", socket.gethostbyname(socket.gethostname()))
        accept(answer)
    case ["offer"]:
        accept(send_file)
    case ["talk", name]:
        talk(name)
    case ["talk-to-address", name]:
        talk(socket.gethostbyname(name))
    case ["listen", name]:
        talk(name, is_silent=True)
    case ["proxy", name]:
        address = socket.gethostbyname(name)
        accept(lambda client: forward(address, client))
    case ["check"]:
        sys.exit(not os.path.exists("/up"))
    case ["download", name, seconds_max]:
        download(name, seconds_max)
