"""Queries of generated MovieLens files, beside DuckDB on one thread."""

import functools
import random
import sys
from pathlib import Path

from comparing import Comparisons, Job, tenfold
from measuring import RUMORMILL, Cost, can_import, measure

# As in ml-25m, where a user has 150 ratings and a movie 400.
RATINGS_OF_A_USER = 150
RATINGS_OF_A_MOVIE = 400
TITLE = "Movie 77 of Many"

# Prints the CPU time of a query, without that of starting Python and loading DuckDB.
DUCKDB = """
import duckdb, sys, time
database = duckdb.connect(config={"threads": 1})
database.sql("set enable_progress_bar = false")
began = time.process_time()
assert database.sql(sys.argv[1]).fetchall()[0][0]
print(time.process_time() - began)
"""
QUERIES = {
    "find": "select title from '{folder}/movies.csv' where title ilike '%{title}%'",
    "average": "select avg(rating) from '{folder}/ratings.csv' "
    "where movieId in (select movieId from '{folder}/movies.csv' where title ilike '%{title}%')",
}


@functools.cache
def data_set(ratings: int) -> Path:
    folder = Path(str(ratings))
    folder.mkdir()
    rng = random.Random(ratings)
    movies = range(1, ratings // RATINGS_OF_A_MOVIE + 1)
    titles = [f"{movie},Movie {movie} of Many ({1950 + movie % 70}),Comedy|Drama\n" for movie in movies]
    (folder / "movies.csv").write_text("".join(["movieId,title,genres\n", *titles]))
    # The lines of a user, without the user.
    lines = [f",{movie},{rng.randint(1, 10) / 2},{rng.randrange(8 * 10**8, 16 * 10**8)}\n" for movie in movies]
    with (folder / "ratings.csv").open("w") as file:
        file.write("userId,movieId,rating,timestamp\n")
        for user in range(1, ratings // RATINGS_OF_A_USER + 1):
            file.write(str(user).join(["", *rng.sample(lines, RATINGS_OF_A_USER)]))
    return folder


def ours(action: str, ratings: int) -> Cost:
    return measure(RUMORMILL, "movies", "--data", data_set(ratings), action, TITLE).cpu_cost()


def duckdb(action: str, ratings: int) -> Cost:
    query = QUERIES[action].format(folder=data_set(ratings), title=TITLE)
    return Cost(float(measure(sys.executable, "-c", DUCKDB, query).output))


def compare(comparisons: Comparisons) -> None:
    if not can_import("duckdb"):
        return
    for action in QUERIES:
        job = Job(f"`movies {action}`, {{}} ratings", "command", "DuckDB")
        comparisons.add(job, tenfold(500_000), functools.partial(ours, action), functools.partial(duckdb, action))
