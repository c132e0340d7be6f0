"""The register as a Python protocol."""

from rumormill import Protocol


class Server(Protocol):
    workload = "register"

    def on_start(self, cx):
        self.defect = cx.config["defect"]
        self.has_restarted = cx.stored("started", False)
        self.value = None if self.defect == "forgets" else cx.stored("value")
        cx.persist("started", True)
        cx.done()
        assert not (self.has_restarted and self.defect == "dies"), "the server dies"
        if self.has_restarted and self.defect == "storms":
            cx.send(cx.me, 0)

    def on_message(self, cx, sender, message):
        self.alarms = message + 1
        cx.send(cx.me, self.alarms)

    def on_request(self, cx, call):
        if self.defect == "nothingruns" or (self.has_restarted and self.defect == "hangs"):
            return
        if self.has_restarted and self.defect == "errors":
            cx.fail(call)
            return
        if call.f == "write":
            self.value = call.value
            cx.persist("value", call.value)
        cx.complete(call, self.value)
