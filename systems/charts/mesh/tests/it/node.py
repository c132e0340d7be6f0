"""A chart of Python's miros-rabbitmq 0.2.0, for ours to talk to: python.rs starts it.

It says again what it is told, and goes where it is sent.
"""
import collections
import collections.abc
import os
import sys
import time

# miros-rabbitmq and its pika are older than Python 3.10, which has this elsewhere.
collections.Callable = collections.abc.Callable

from miros import Event, return_status, signals
from miros_rabbitmq import NetworkedFactory, network

# It would take the address of the network card, and the usual port: this one stays on loopback.
for lan in (network.LocalAreaNetwork, network.LanRecce):
    lan.get_working_ip_address = staticmethod(lambda: "127.0.0.1")
network.RabbitHelper.PORT = int(os.environ["RABBIT_PORT"])


def said(chart, event):
    chart.transmit(Event(signal=signals.SAID, payload=event.payload))
    return return_status.HANDLED


node = NetworkedFactory(
    "snake_ao",
    rabbit_user="guest",
    rabbit_password="guest",
    tx_routing_key="rust.said",
    rx_routing_key="python.#",
    mesh_encryption_key=os.environ["MESH_ENCRYPTION_KEY"],
    snoop_trace_encryption_key=os.environ["SNOOP_TRACE_ENCRYPTION_KEY"],
    snoop_spy_encryption_key=os.environ["SNOOP_SPY_ENCRYPTION_KEY"],
)
idle = node.create(state="idle").catch(signal=signals.SAY, handler=said)
idle = idle.catch(signal=signals.WORK, handler=lambda chart, event: chart.trans(busy)).to_method()
busy = node.create(state="busy").catch(signal=signals.SAY, handler=said)
busy = busy.catch(signal=signals.REST, handler=lambda chart, event: chart.trans(idle)).to_method()
node.nest(idle, parent=None).nest(busy, parent=None)
node.enable_snoop_trace()
node.enable_snoop_spy()
# What it says before it knows a broker is lost.
while not node.nets.mesh.producers:
    time.sleep(0.1)
    node.nets.update_producers()
node.start_at(idle)
print("STARTED", flush=True)
sys.stdin.read()  # exits when the parent closes standard input
