"""What the test commands share: requests to the web service, and the list of the payments that it accepted."""

import os
import socket
import time

ACCEPTED = "/tmp/accepted"


def request(method: str, path: str, attempts: int) -> str | None:
    """Returns the body of the first successful response, if any. Importing http.client would slow each start."""
    for _attempt in range(attempts):
        try:
            with socket.create_connection((os.environ["WEB_HOST"], 8000), timeout=5) as connection:
                connection.sendall(f"{method} {path} HTTP/1.0\r\n\r\n".encode())
                with connection.makefile("rb") as response:
                    head, _, body = response.read().partition(b"\r\n\r\n")
            if head.startswith(b"HTTP/1.0 200") and b"Content-Length: %d" % len(body) in head.splitlines():
                return body.decode()
        except OSError as error:
            print(f"{method} {path}: {error}")
        time.sleep(0.5)
    return None


def pay(attempts: int) -> bool:
    """Sends a new payment, and returns whether it was accepted. If not, it may still be booked."""
    payment = os.urandom(6).hex()
    if request("PUT", f"/payments/{payment}", attempts) is None:
        return False
    with open(ACCEPTED, "a") as accepted:
        accepted.write(f"{payment}\n")
    return True
