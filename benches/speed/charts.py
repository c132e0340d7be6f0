"""Statecharts: dispatching events, sending them to another program, and `snoop`."""

from functools import partial

from comparing import Comparisons, Job, tenfold
from measuring import Cost, built, is_installed, measure


def dispatch(tool: str, events: int) -> Cost:
    return measure(built("bench", "charts"), tool, events // 2).cpu_cost()


def send(way: str, messages: int) -> Cost:
    return Cost(float(measure(built("bench", "meshes"), way, messages).output))


def compare(comparisons: Comparisons) -> None:
    job = Job("dispatch {} events in a chart", "Rust", "statig")
    comparisons.add(job, tenfold(2_000_000), partial(dispatch, "rumormill"), partial(dispatch, "statig"))
    if is_installed("nats-server"):
        job = Job("send {} events, encrypted", "Rust", "NATS, unencrypted")
        comparisons.add(job, tenfold(20_000), partial(send, "links"), partial(send, "nats"))
        job = Job("`snoop` {} lines, encrypted", "command", "NATS, unencrypted")
        comparisons.add(job, tenfold(20_000), partial(send, "snoop"), partial(send, "nats"))
    if is_installed("rabbitmq-server"):
        job = Job("send {} events through RabbitMQ, encrypted and confirmed", "Rust", "baseline: plain amqprs")
        comparisons.add(job, tenfold(3000), partial(send, "broker"), partial(send, "amqprs"))
