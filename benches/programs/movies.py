"""Measures `rumormill movies average` on generated files of the size of MovieLens's ml-25m.

Usage: cargo xtask bench movies
"""

from pathlib import Path

from measuring import RUMORMILL, measure, row, scratch, table

MOVIES = 62_423
# The ratings of the most popular movie, and of each other one. Together they are 25 million.
MOST_RATINGS = 81_000
USUAL_RATINGS = 400


def generate(folder: Path) -> None:
    titles = "".join(f"{movie},Movie {movie} (2000)\n" for movie in range(1, MOVIES + 1))
    (folder / "movies.csv").write_text("movieId,title\n" + titles)
    # One user's lines, without the user. MovieLens, too, is ordered by user.
    lines = [f",{movie},{movie % 5 + 1}.0,1000000000\n" for movie in range(1, MOVIES + 1)]
    with (folder / "ratings.csv").open("w") as ratings:
        ratings.write("userId,movieId,rating,timestamp\n")
        for user in range(1, MOST_RATINGS + 1):
            rated = lines if user <= USUAL_RATINGS else lines[:1]
            ratings.write(str(user).join(["", *rated]))


def main(folder: Path) -> None:
    generate(folder)
    table("Ratings of the movie", "Wall time", "Memory")
    for movie, ratings in [("#2", USUAL_RATINGS), ("#1", MOST_RATINGS)]:
        run = measure(RUMORMILL, "movies", "--data", folder, "average", movie)
        row(f"{ratings:,}", f"{run.wall:.0f} s", f"{run.megabytes:.0f} MB")


if __name__ == "__main__":
    with scratch() as temporary:
        main(temporary)
