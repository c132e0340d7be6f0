import pymysql

from rumormill.client import serve

db = None


def call(f, value):
    global db
    mine, db = db, None
    if mine is None:
        mine = pymysql.connect(
            host="db", user="root", database="test", autocommit=True, connect_timeout=0.4, read_timeout=0.4
        )
        mine.cursor().execute("create table if not exists items (v int primary key)")
    cursor = mine.cursor()
    cursor.execute("select v from items" if f == "read" else f"insert into items values ({value})")
    db = mine
    return [row[0] for row in cursor] if f == "read" else None


serve(call, pymysql.Error)
