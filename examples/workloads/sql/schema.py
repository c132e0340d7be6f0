"""The tables of all SQL servers. As a program, it prints the statements that create them."""

LEVELS = ["read_uncommitted", "read_committed", "repeatable_read", "serializable"]
ACCOUNTS = 4
BALANCE = 25
TAGS = 20
SCRATCH_ROWS = 150


def item(id: int, length: int = 200) -> str:
    return f"({id}, {id % ACCOUNTS}, {id % TAGS}, 0, repeat('x', {length}))"


def statements() -> list[str]:
    columns = "id int primary key, alias int, plain int, elements text"
    return [
        *(f"create table lists_{level} ({columns})" for level in LEVELS),
        *(f"create index alias_{level} on lists_{level} (alias)" for level in LEVELS),
        "create table accounts (id int primary key, balance int)",
        "insert into accounts values " + ", ".join(f"({id}, {BALANCE})" for id in range(ACCOUNTS)),
        "create table items (id int primary key, owner int references accounts (id), tag int, hits int, body text)",
        "create index items_tag on items (tag)",
        "insert into items values " + ", ".join(item(id) for id in range(-SCRATCH_ROWS, 0)),
        "create table bookings (id int primary key, slot int)",
        "create index bookings_slot on bookings (slot)",
        "create table flags (id int primary key)",
        "create table batch (id int primary key, version int, size int, body text)",
    ]


if __name__ == "__main__":
    for statement in statements():
        print(f"{statement};")
