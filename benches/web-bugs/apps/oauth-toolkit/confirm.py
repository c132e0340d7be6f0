import os
from pathlib import Path

from web import at_once, run_attempts

from tests import exchange, me, new_code, renew


def exchange_code():
    code = new_code()
    statuses = sorted(reply.status for reply in at_once(*[lambda: exchange(code)] * 2))
    # The log tells the published bug from the other lookups of the code, which give 500 in later versions too.
    log = Path(f"/proc/{os.environ['SERVER_PID']}/fd/2")
    return statuses == [200, 500] and "in invalidate_authorization_code" in log.read_text()


def refresh():
    old = exchange(new_code()).expect(200).json()
    new = [reply.json() for reply in at_once(*[lambda: renew(old)] * 2) if reply.status == 200]
    return len({tokens["access_token"] for tokens in new if me(tokens).status == 200}) == 2


def code_is_gone():
    code = new_code()
    return any(reply.status == 500 for reply in at_once(*[lambda: exchange(code)] * 2))


run_attempts(exchange_code, refresh, code_is_gone, count=100)
