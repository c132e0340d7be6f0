"""Measures what running on a cluster costs.

Usage, on a login node: cargo xtask bench cluster ENGINE HOSTS SEEDS

CPU times are those of this machine, including sbatch, squeue, srun and ssh.
"""

import sys

from measuring import ROOT, RUMORMILL, Run, measure, scratch, skip


def rumormill(line: str) -> Run:
    return measure(RUMORMILL, *line.split(), "--json")


def main(engine: str, hosts: int, seeds: int) -> None:
    if seeds > 0:
        search = f"explore flood-faults --seeds 1..{seeds}"
        remote, local = rumormill(f"{search} --on {engine}"), rumormill(search)
        if local.json() != remote.json():
            sys.exit("the reports differ")
        print(f"search: {local.wall:.1f} s locally, {remote.wall:.1f} s on the cluster: {remote.wall / local.wall:.2f}")

    search = f"explore flood --peers 2 --seeds 1..1000 --on {engine} --shards"
    few, many = rumormill(f"{search} 10"), rumormill(f"{search} 100")
    print(f"shard: {(many.cpu - few.cpu) / 90 * 1e3:.2f} ms of CPU; 100 shards take {many.wall:.0f} s")

    run = f"run flood --as cluster --on {engine} --degree 2 --peers {hosts} --messages 0 --hosts"
    rumormill(f"{run} {hosts}")  # fills the hosts' caches
    few, many = rumormill(f"{run} 1"), rumormill(f"{run} {hosts}")
    print(f"agent: {(many.cpu - few.cpu) / (hosts - 1) * 1e3:.1f} ms of CPU; {hosts} hosts take {many.wall:.1f} s")

    run = f"run flood --as cluster --on {engine} --hosts 3 --peers 30 --signed no --durable no --messages"
    few, many = rumormill(f"{run} 1"), rumormill(f"{run} 100")
    sent, delivered = (many.json()["messages"][it] - few.json()["messages"][it] for it in ("sent", "delivered"))
    # Each send and each delivery is an event. There are others, so this is an upper bound.
    cost, dropped = (many.cpu - few.cpu) / (sent + delivered), many.json()["trace_dropped"]
    print(f"trace event: {cost * 1e6:.1f} µs of CPU, over {sent + delivered} events; {dropped} dropped")


if __name__ == "__main__":
    match sys.argv[1:]:
        case []:
            skip("it submits jobs only if you name a cluster, as in `cargo xtask bench cluster slurm 3 7400`")
        case [engine, hosts, seeds]:
            # Slurm's jobs need a folder that the other machines share.
            with scratch(ROOT):
                main(engine, int(hosts), int(seeds))
        case _:
            sys.exit(__doc__)
