"""The program of `http_client(..)`: a client of the workload `set`, whose elements are things that requests create.

It runs on a simulated host, with nothing but the standard library. docs/reference/requests.md has its rules.
"""

from __future__ import annotations

import http.client
import json
import os
import re
import ssl
import sys
import threading
import time
import urllib.error
import urllib.request
from collections import Counter
from collections.abc import Iterable, Iterator
from urllib.parse import urljoin, urlsplit

TYPE_CHECKING = False  # Importing `typing` would slow down the start of each run.
if TYPE_CHECKING:
    from typing import Any

TIMEOUT_SECONDS = 10
# The pauses before the later attempts of a create.
RETRY_SECONDS = [0.5, 1, 2, 4]
PAGES_MAX = 1000

# More than a run creates by default, so that a list which stops at some length is noticed before it is blamed.
REHEARSED_IDS = 200
REHEARSAL_TIMEOUT_SECONDS = 180

# For each placeholder: how an element's number is written, and the expression that finds it again.
ID_FORMS = {
    "{id}": ("rumormill{:07}", r"rumormill(\d{7})"),
    "{uuid}": ("72756d6f-726d-4111-8111-00000{:07}", r"72756d6f-?726d-?4111-?8111-?00000(\d{7})"),
    "{number}": ("197{:07}", r"(?<![\w.])197(\d{7})(?!\w)"),
}
FIELD = re.compile(r"\{(login|created)((?:\.[\w-]+)*)\}")


class Unanswered(Exception):
    """A request has not succeeded, although it may have taken effect."""

    def __init__(self, why: str, status: int | None = None) -> None:
        super().__init__(why)
        self.status = status

    def is_transient(self) -> bool:
        return self.status is None or self.status >= 500 or self.status in (408, 425, 429)


class Mistake(Exception):
    """The requests cannot test this service as they are written."""


class Reply:
    def __init__(self, url: str, status: int, headers: http.client.HTTPMessage, text: str) -> None:
        self.url = url
        self.status = status
        self.headers = headers
        self.text = text
        self.document = parse(text)

    def field(self, path: str) -> str | None:
        """Returns what a path such as `.order.id` leads to. The empty one stands for the whole body."""
        value = self.text.strip() if self.document is None else self.document
        for key in path.split(".")[1:]:
            if isinstance(value, list):
                value = {str(index): item for index, item in enumerate(value)}
            value = value.get(key) if isinstance(value, dict) else None
        return str(value) if isinstance(value, str | int) else None

    def next_page(self) -> str | None:
        """Follows RFC 8288, and the fields of Django REST framework, JSON:API and HAL."""
        link = re.search(r'<([^>]*)>[^,<]*\brel="?next\b', ", ".join(self.headers.get_all("Link", [])))
        fields = (self.field(path) or "" for path in [".next", ".links.next", "._links.next.href"])
        target = link[1] if link else next((text for text in fields if re.match(r"https?://|[/?]", text)), None)
        return urljoin(self.url, target) if target else None


def parse(text: str) -> Any:
    try:
        return json.loads(text)
    except ValueError:
        return None


def log(line: str, stream: Any = sys.stderr) -> None:
    """One write keeps the lines of several threads apart."""
    stream.write(line + "\n")
    stream.flush()


class Session:
    """Sends requests as a user who has logged in."""

    def __init__(self, settings: dict[str, Any]) -> None:
        self.settings = settings
        self.login: Reply | None = None
        self.login_lock = threading.Lock()
        # The services of a test have certificates of their own making.
        trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        trusting.check_hostname = False
        trusting.verify_mode = ssl.CERT_NONE
        self.opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}),
            urllib.request.HTTPCookieProcessor(),
            urllib.request.HTTPSHandler(context=trusting),
        )

    def send(self, request: dict[str, Any], number: int = 0, created: Reply | None = None) -> Reply:
        """A restart may have ended the session, so a refusal is followed by one more login."""
        if "login" not in self.settings:
            return self.exchange(request, number, {"created": created})
        login = self.log_in(stale=None)
        try:
            return self.exchange(request, number, {"login": login, "created": created})
        except Unanswered as error:
            if error.status not in (401, 403):
                raise
        return self.exchange(request, number, {"login": self.log_in(stale=login), "created": created})

    def log_in(self, stale: Reply | None) -> Reply:
        with self.login_lock:
            if self.login is None or self.login is stale:
                self.login = self.exchange(self.settings["login"], 0, {})
            return self.login

    def exchange(self, request: dict[str, Any], number: int, replies: dict[str, Reply | None]) -> Reply:
        is_login = request is self.settings.get("login")
        url = fill(request["url"], number, replies)
        body = fill(request["body"], number, replies) if "body" in request else None
        headers = {"Accept": "application/json, */*;q=0.5"}
        if body and parse(body) is not None:
            headers["Content-Type"] = "application/json"
        for name, value in {**self.settings.get("headers", {}), **request.get("headers", {})}.items():
            if not (is_login and "{login" in value):
                headers[name] = fill(value, number, replies)
        title = f"{request['method']} {url}"
        try:
            prepared = urllib.request.Request(url, body.encode() if body else None, headers, method=request["method"])
            with self.opener.open(prepared, timeout=TIMEOUT_SECONDS) as response:
                reply = Reply(response.url, response.status, response.headers, response.read().decode(errors="replace"))
        except urllib.error.HTTPError as error:
            raise Unanswered(f"{title} is answered with {error.code} {excerpt(error)}", error.code) from None
        except (ValueError, http.client.InvalidURL) as error:
            raise Mistake(f"{title} cannot be sent: {error}") from None
        except (OSError, http.client.HTTPException) as error:
            raise Unanswered(f"{title} fails: {getattr(error, 'reason', error)}") from None
        login_path = urlsplit(self.settings["login"]["url"]).path if "login" in self.settings else None
        if not is_login and reply.url != url and urlsplit(reply.url).path == login_path:
            raise Unanswered(f"{title} leads to the login page", 401)
        return reply


def excerpt(error: urllib.error.HTTPError) -> str:
    try:
        with error:
            text = error.read(4096).decode(errors="replace")
    except (OSError, http.client.HTTPException):
        text = ""
    return " ".join(re.sub(r"<[^>]*>", " ", text).split())[:160]


def fill(template: str, number: int, replies: dict[str, Reply | None]) -> str:
    def value_of(match: re.Match[str]) -> str:
        reply = replies.get(match[1])
        value = reply.field(match[2]) if reply else None
        if value is None:
            raise Mistake(f"{match[0]} is not in that reply, which is {reply.text[:160] if reply else ''!r}")
        return value

    for placeholder, (form, _) in ID_FORMS.items():
        template = template.replace(placeholder, form.format(number))
    return FIELD.sub(value_of, template)


class Ids:
    """Counts the records that have each of our ids."""

    def __init__(self, create: dict[str, Any]) -> None:
        # An id in a header, such as an idempotency key, need not be stored.
        self.placeholder = next(it for part in ["body", "url"] for it in ID_FORMS if it in create.get(part, ""))
        self.is_in_body = self.placeholder in create.get("body", "")
        self.form, pattern = ID_FORMS[self.placeholder]
        self.pattern = re.compile(pattern, re.IGNORECASE)
        # For `list` and `fetch`: how often plain text last mentioned each id, and one record in the rehearsal.
        self.mentions: dict[str, dict[int, int]] = {"list": {}, "fetch": {}}
        self.usual: dict[str, int] = {}

    def name(self, number: int) -> str:
        return self.form.format(number)

    def in_text(self, text: str) -> Counter[int]:
        return Counter(int(digits) for digits in self.pattern.findall(text))

    def in_json(self, value: Any) -> Counter[int]:
        """The items of a list are separate records. An object with an id is one record, whatever repeats it."""
        if isinstance(value, list):
            return add_up(map(self.in_json, value))
        if not isinstance(value, dict):
            return Counter(set(self.in_text(str(value))))
        counts: Counter[int] = Counter()
        for child in value.values():
            counts |= self.in_json(child)
        own = [*value, *(child for child in value.values() if not isinstance(child, dict | list))]
        return Counter({**counts, **self.in_json(" ".join(map(str, own)))})

    def in_replies(self, replies: list[Reply], fetched: int | None = None) -> Counter[int]:
        """Counts the records in the pages of `list`, or in the answer to the `fetch` of one id."""
        counts = add_up(self.in_json(reply.document) for reply in replies if isinstance(reply.document, dict | list))
        # A page of text may repeat each id, as in a link and its label.
        mentions = add_up(self.in_text(reply.text) for reply in replies if not isinstance(reply.document, dict | list))
        request = "list" if fetched is None else "fetch"
        self.mentions[request] |= {number: times for number, times in mentions.items() if fetched in (None, number)}
        usual = self.usual.get(request) or min(mentions.values(), default=1)
        return counts + Counter({number: max(1, times // usual) for number, times in mentions.items()})

    def calibration(self) -> dict[str, int]:
        """Returns how often each request's text mentions one record, given that none is doubled."""
        return {request: min(times.values()) for request, times in self.mentions.items() if times}


def add_up(counters: Iterable[Counter[int]]) -> Counter[int]:
    total: Counter[int] = Counter()
    for counter in counters:
        total.update(counter)
    return total


class Client:
    def __init__(self, settings: dict[str, Any]) -> None:
        self.settings = settings
        self.session = Session(settings)
        self.ids = Ids(settings["create"])
        self.attempts: dict[int, int] = {}
        self.in_flight: set[int] = set()
        self.acknowledged: dict[int, Reply] = {}
        self.read_lock = threading.Lock()
        # While reads lack something: what, since when, and when they last lacked more.
        self.missing: set[int] = set()
        self.missing_since = 0.0
        self.progressed_at = 0.0
        self.looked_at = 0.0

    def create(self, number: int) -> Reply:
        """Repeats the same request after an error that may pass, as a real client would."""
        pauses = RETRY_SECONDS if self.settings.get("retry", True) else []
        while True:
            self.attempts[number] = self.attempts.get(number, 0) + 1
            try:
                self.acknowledged[number] = self.session.send(self.settings["create"], number)
                return self.acknowledged[number]
            except Unanswered as error:
                if not pauses or not error.is_transient():
                    raise
                log(f"{self.ids.name(number)} is sent again, since {error}")
            time.sleep(pauses[0])
            pauses = pauses[1:]

    def pages(self) -> Iterator[Reply]:
        request = self.settings["list"]
        seen: set[str] = set()
        while len(seen) < PAGES_MAX:
            page = self.session.send(request)
            yield page
            seen.add(page.url)
            url = page.next_page()
            if url is None or url in seen:
                return
            request = {**request, "url": url}
        raise Mistake(f"`list` has more than {PAGES_MAX} pages; ask for longer ones, or use `fetch`")

    def fetch(self, number: int) -> int:
        """Returns how many records have the id."""
        try:
            reply = self.session.send(self.settings["fetch"], number, self.acknowledged.get(number))
        except Unanswered as error:
            if error.status in (404, 410):
                return 0
            raise
        # What is stored under an id need not repeat it.
        exists = not self.ids.is_in_body and reply.text.strip() not in ("", "null", "[]", "{}")
        return max(self.ids.in_replies([reply], number)[number], int(exists))

    def needs_created(self) -> bool:
        return "{created" in json.dumps(self.settings.get("fetch"))

    def count(self) -> Counter[int]:
        """With both requests, an id must be found by each."""
        sent = list(self.acknowledged if self.needs_created() else self.attempts)
        if "list" in self.settings:
            listed = self.ids.in_replies(list(self.pages()))
            counts = Counter({number: listed[number] for number in list(self.attempts)})
        else:
            counts = Counter(dict.fromkeys(sent, 1))
        for number in sent if "fetch" in self.settings else []:
            fetched = counts[number] and self.fetch(number)
            counts[number] = fetched and max(fetched, counts[number])
        return +counts

    def look(self) -> Counter[int] | None:
        """Counts the records, and keeps track of the missing ones. Fetching all is put off until those have come."""
        is_waiting = "list" not in self.settings and self.missing
        found = set(filter(self.fetch, sorted(self.missing))) if is_waiting else set()
        counts = None if is_waiting and found != self.missing else self.count()
        missing = self.missing - found if counts is None else set(self.acknowledged) - set(counts)
        now = self.looked_at = time.monotonic()
        if not self.missing:
            self.missing_since = now
        if not self.missing or self.missing - missing:
            self.progressed_at = now
        self.missing = missing
        return counts

    def read(self, within: float | None) -> list[int] | None:
        """Returns the ids, or `None` while acknowledged ones may yet appear. The simulator then asks again."""
        now = time.monotonic()
        # The last tenth of the time is for this answer to arrive.
        is_time_up = within is not None and bool(self.missing) and now - self.missing_since >= 0.9 * within
        # Each look costs real time, so they grow rarer.
        if self.missing and not is_time_up and now - self.looked_at < (now - self.missing_since) / 3:
            return None
        counts = self.look()
        if self.missing:
            if within is None or not is_time_up:
                return None
            if self.looked_at - self.progressed_at < within / 3:
                raise Mistake(f"acknowledged ids are still appearing after {within:.0f} s; raise --within")
        counts = self.count() if counts is None else counts
        # A record that arrives between two pages pushes another onto both.
        if max(counts.values(), default=0) > 1:
            counts &= self.count()
        self.explain(counts)
        return sorted(counts.elements())

    def explain(self, counts: Counter[int]) -> None:
        lost = sorted(set(self.acknowledged) - set(counts))
        doubled = sorted(number for number, times in counts.items() if times > 1)
        for number in lost[:1]:
            status = self.acknowledged[number].status
            log(f"{self.ids.name(number)} was acknowledged with {status}, but never appears")
        for number in doubled[:1]:
            attempts = self.attempts[number]
            sent = "once" if attempts == 1 else f"{attempts} times"
            log(f"{self.ids.name(number)} was sent {sent}, and appears {counts[number]} times")

    def perform(self, call: dict[str, Any]) -> dict[str, Any]:
        if call["f"] == "add":
            try:
                status = self.create(call["value"]).status
            finally:
                self.in_flight.discard(call["value"])
            log(f"{self.ids.name(call['value'])} is acknowledged with {status}")
            return {"type": "ok"}
        if self.in_flight or not self.read_lock.acquire(blocking=False):
            return {"type": "fail"}
        self.ids.usual = call.get("mentions", {})
        try:
            numbers = self.read(call.get("within"))
        finally:
            self.read_lock.release()
        return {"type": "fail"} if numbers is None else {"type": "ok", "value": numbers}

    def answer(self, call: dict[str, Any]) -> None:
        try:
            reply = self.perform(call)
        except Unanswered as error:
            log(f"{self.ids.name(call['value'])} gets no answer: {error}" if call["f"] == "add" else str(error))
            reply = {"type": "info"}
        except Mistake as mistake:
            reply = {"type": "mistake", "value": str(mistake)}
        log(json.dumps({"id": call["id"], **reply}), sys.stdout)


def rehearse(client: Client) -> None:
    """Raises `Mistake` or `Unanswered` unless the requests work without faults."""
    deadline = time.monotonic() + REHEARSAL_TIMEOUT_SECONDS
    # A service may be ready some time after its health check says so. Reading does no harm, and so can be repeated.
    while True:
        try:
            if "list" in client.settings:
                next(client.pages())
            if "fetch" in client.settings and not client.needs_created() and client.fetch(0):
                raise Mistake("`fetch` finds an id that was never created; it must answer 404, or leave the id out")
            break
        except Unanswered as error:
            if not error.is_transient() or time.monotonic() > deadline:
                raise
            time.sleep(5)

    for number in range(1, REHEARSED_IDS + 1):
        try:
            client.create(number)
        except Unanswered as error:
            # A limit on the rate of requests is no mistake.
            if not client.acknowledged or not error.is_transient():
                raise
        time.sleep(0.05)

    while True:
        client.look()
        if not client.missing:
            return
        if time.monotonic() - client.progressed_at > REHEARSAL_TIMEOUT_SECONDS:
            raise Mistake(describe_missing(client))
        time.sleep(2 + (time.monotonic() - client.missing_since) / 4)


def describe_missing(client: Client) -> str:
    first = client.ids.name(min(client.missing))
    found = len(client.acknowledged) - len(client.missing)
    if not found:
        reply = f", which is {next(client.pages()).text[:160]!r}" if "list" in client.settings else ""
        advice = f"Put {client.ids.placeholder} in a field that the answer has"
        return f"`create` is acknowledged, but {first} never appears in the answer{reply}. {advice}"
    return (
        f"only {found} of {len(client.acknowledged)} acknowledged ids appear, and {first} does not. "
        "If `list` returns a page without the URL of the next, ask for 1000 entries, or use `fetch` instead"
    )


def main() -> None:
    # An error in any thread must end the search, and not look like a silent service.
    def abort(failure: threading.ExceptHookArgs) -> None:
        threading.__excepthook__(failure)
        os._exit(1)

    threading.excepthook = abort
    client = Client(json.loads(os.environ["RUMORMILL_REQUESTS"]))
    for line in sys.stdin:
        call = json.loads(line)
        if call["f"] == "rehearse":
            try:
                rehearse(client)
                log(json.dumps({"Ok": client.ids.calibration()}), sys.stdout)
            except (Mistake, Unanswered) as error:
                log(json.dumps({"Err": str(error)}), sys.stdout)
            continue
        if call["f"] == "add":
            client.in_flight.add(call["value"])
        threading.Thread(target=client.answer, args=[call], daemon=True).start()


if __name__ == "__main__":
    main()
