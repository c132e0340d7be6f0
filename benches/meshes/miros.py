"""Measures the events per second of an uninstrumented chart in Python's miros."""
import time

from miros import Event, HsmWithQueues, return_status, signals

SECONDS = 2


def counting(chart, event):
    if event.signal == signals.TICK:
        chart.count += 1
        return return_status.HANDLED
    chart.temp.fun = chart.top
    return return_status.SUPER


chart = HsmWithQueues(instrumented=False)
chart.count = 0
chart.start_at(counting)
tick = Event(signal=signals.TICK)
begun = time.monotonic()
while time.monotonic() - begun < SECONDS:
    chart.post_fifo(tick)
    chart.next_rtc()
print(f"{chart.count / SECONDS:.0f}")
