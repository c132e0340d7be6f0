"""What programs expect of the network. Run as `network.py DEED`, beside a host named peer with the deed `echo`."""

import errno
import socket
import struct
import sys


def echo():
    connection, _ = socket.create_server(("", 7000)).accept()
    while data := connection.recv(1 << 16):
        connection.sendall(data)


def send_a_megabyte_before_reading():
    connection = socket.create_connection(("peer", 7000), timeout=5)
    connection.sendall(bytes(1 << 20))
    assert len(connection.makefile("rb").read(1 << 20)) == 1 << 20


def query(name, kind):
    """Returns the code of the reply, the number of its answers, and its end."""
    question = b"".join(bytes([len(it)]) + it.encode() for it in name.split(".")) + struct.pack(">BHH", 0, kind, 1)
    with socket.socket(type=socket.SOCK_DGRAM) as it:
        it.connect(("127.0.0.11", 53))
        it.send(struct.pack(">6H", 7, 0x100, 1, 0, 0, 0) + question)
        reply = it.recv(512)
    return reply[3] & 15, reply[7], reply[-6:]


def ask_the_name_server():
    with open("/etc/resolv.conf") as file:
        assert "nameserver 127.0.0.11\n" in file.read()
    assert query("PEER", 1) == (0, 1, bytes([0, 4, 10, 0, 0, 1]))
    assert query("peer", 28)[:2] == (0, 0)
    assert query("1.0.0.10.in-addr.arpa", 12) == (0, 1, b"\x04peer\0")
    assert query("nobody", 1)[:2] == (3, 0)


def send_segments():
    reader = socket.socket(type=socket.SOCK_DGRAM)
    reader.bind(("127.0.0.1", 7001))
    segments = [(socket.IPPROTO_UDP, 103, struct.pack("H", 1000))]
    socket.socket(type=socket.SOCK_DGRAM).sendmsg([bytes(2500)], segments, 0, ("127.0.0.1", 7001))
    assert [len(reader.recv(9000)) for _ in range(3)] == [1000, 1000, 500]


def ping(style):
    it = socket.socket(type=style, proto=socket.IPPROTO_ICMP)
    it.sendto(bytes([8, 0, 0xF7, 0xFE, 0, 0, 0, 1]), ("peer", 0))
    reply, (sender, _) = it.recvfrom(99)
    assert (sender, reply[-8], reply[-1]) == ("10.0.0.1", 0, 1)
    assert sum(struct.unpack(">4H", reply[-8:])) % 0xFFFF == 0
    return len(reply)


def ordinary():
    send_a_megabyte_before_reading()
    ask_the_name_server()
    send_segments()
    assert ping(socket.SOCK_DGRAM) == 8
    try:
        ping(socket.SOCK_RAW)
    except OSError as error:
        assert error.errno == errno.EPERM
        with open("/sys/class/net/eth0/operstate") as file:
            print("eth0 is", file.read())


def capable():
    assert ping(socket.SOCK_RAW) == 28
    print("pinged")


globals()[sys.argv[1]]()
