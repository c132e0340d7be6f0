import re
from uuid import uuid4

from web import Client, basic, run_tests

ANN = Client(basic("ann", "password"))


def upload(path, titles):
    lines = ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//Example//Tests//EN"]
    for title in titles:
        lines += ["BEGIN:VEVENT", f"UID:{title}", f"SUMMARY:{title}"]
        lines += ["DTSTAMP:20200101T090000Z", "DTSTART:20200102T090000Z", "END:VEVENT"]
    return ANN.send("PUT", path, "\r\n".join([*lines, "END:VCALENDAR", ""]), {"Content-Type": "text/calendar"})


def titles_in(path):
    return sorted(re.findall(r"^SUMMARY:(\w+)", ANN.get(path).expect(200).text, re.MULTILINE))


def replace_calendar():
    path = f"/ann/{uuid4()}/"
    upload(path, ["breakfast", "lunch"]).expect(201)
    assert titles_in(path) == ["breakfast", "lunch"]
    upload(path, ["dinner", "lunch"]).expect(201)
    assert titles_in(path) == ["dinner", "lunch"]


if __name__ == "__main__":
    run_tests(replace_calendar)
