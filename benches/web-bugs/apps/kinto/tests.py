from uuid import uuid4

from web import Client, basic, run_tests

ANN = Client(basic("ann", "password"))
BOB = Client(basic("bob", "password"))


def create(path, **data):
    ANN.json("PUT", path, {"data": data}).expect(201)
    return path


def new_bucket():
    return create(f"/v1/buckets/{uuid4()}")


def new_collection():
    return create(f"{new_bucket()}/collections/tasks")


def read(path):
    return ANN.get(path).expect(200).json()["data"]


def delete_record():
    collection = new_collection()
    record = create(f"{collection}/records/{uuid4()}", title="Buy milk")
    assert read(record)["title"] == "Buy milk"
    assert ANN.send("DELETE", record).expect(200).json()["data"]["deleted"]
    ANN.get(record).expect(404)
    assert read(f"{collection}/records") == []


def patch_fields():
    record = create(f"{new_collection()}/records/{uuid4()}", title="Buy milk", done=False, place="shop")
    ANN.json("PATCH", record, {"data": {"title": "Buy bread"}}).expect(200)
    ANN.json("PATCH", record, {"data": {"done": True}}).expect(200)
    task = read(record)
    assert (task["title"], task["done"], task["place"]) == ("Buy bread", True, "shop")


def replace_if_match():
    record = create(f"{new_collection()}/records/{uuid4()}", title="Buy milk")
    editor = Client({**ANN.headers, "If-Match": ANN.get(record).expect(200).headers["ETag"]})
    editor.json("PUT", record, {"data": {"title": "Buy bread"}}).expect(200)
    editor.json("PUT", record, {"data": {"title": "Buy tea"}}).expect(412)
    assert read(record)["title"] == "Buy bread"


def share_with_group():
    bucket = new_bucket()
    collection = create(f"{bucket}/collections/tasks")
    group = create(f"{bucket}/groups/readers", members=[BOB.get("/v1/").expect(200).json()["user"]["id"]])
    BOB.get(collection).expect(403)
    ANN.json("PATCH", collection, {"permissions": {"read": [group.removeprefix("/v1")]}}).expect(200)
    BOB.get(collection).expect(200)
    ANN.json("PATCH", group, {"data": {"members": []}}).expect(200)
    assert read(group)["members"] == []
    BOB.get(collection).expect(403)


def delete_collection():
    collection = new_collection()
    ANN.json("POST", f"{collection}/records", {"data": {"title": "Buy milk"}}).expect(201)
    assert len(read(f"{collection}/records")) == 1
    ANN.send("DELETE", collection).expect(200)
    ANN.get(collection).expect(404)
    create(collection)
    assert read(f"{collection}/records") == []


if __name__ == "__main__":
    run_tests(delete_record, patch_fields, replace_if_match, share_with_group, delete_collection)
