from functools import partial
from uuid import uuid4

from web import Client, at_once, run_attempts

from tests import ANN, create, new_collection, read


def delete_record():
    record = create(f"{new_collection()}/records/{uuid4()}", title="Buy milk")
    replies = at_once(*[lambda: ANN.send("DELETE", record)] * 2)
    return sorted(reply.status for reply in replies) == [200, 500]


def patch_fields():
    record = create(f"{new_collection()}/records/{uuid4()}", title="old", place="old")
    patches = [partial(ANN.json, "PATCH", record, {"data": {name: "new"}}) for name in ["title", "place"]]
    return all(reply.status == 200 for reply in at_once(*patches)) and "old" in read(record).values()


def replace_if_match():
    record = create(f"{new_collection()}/records/{uuid4()}", title="Buy milk")
    editor = Client({**ANN.headers, "If-Match": ANN.get(record).headers["ETag"]})
    puts = [partial(editor.json, "PUT", record, {"data": {"title": title}}) for title in ["Buy bread", "Buy tea"]]
    return all(reply.status == 200 for reply in at_once(*puts))


def first_read():
    records = f"{new_collection()}/records"
    return at_once(partial(ANN.get, records), partial(ANN.json, "POST", records, {"data": {}}))[0].status == 500


run_attempts(delete_record, patch_fields, replace_if_match, first_read)
