"""An election between peers 1 and 3, with a bug: a follower votes for every candidate."""

from rumormill import Protocol, always


class Election(Protocol):
    def on_start(self, cx):
        self.votes = 0
        cx.show_role("follower")
        if cx.me != 2:
            cx.set_timer(cx.config["timeout"], "timeout")

    def on_timer(self, cx, timer):
        self.votes = 1
        cx.show_role("candidate")
        cx.send_all(cx.neighbors, {"type": "request_vote"})

    def on_message(self, cx, sender, message):
        if message["type"] == "vote":
            self.votes += 1
            cx.show_role("leader")
        elif self.votes == 0:
            cx.note(f"votes for <peer {sender}>")
            cx.show_matrix("Ballots", sender, "granted")
            cx.send(sender, {"type": "vote"})

    def on_request(self, cx, call):
        raise ValueError("unknown request")

    @always
    @staticmethod
    def one_leader(peers):
        """There is at most one leader."""
        return sum(peer.votes >= 2 for peer in peers.values()) <= 1
