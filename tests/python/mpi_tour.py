# SPDX-License-Identifier: Apache-2.0
"""A program for any number of ranks, which test_mpi.py also runs with mpi4py. Each rank writes
what it has seen to a file of its own."""

import array
import hashlib
import pathlib
import sys
import time

import numpy as np
from tessera.mpi import MPI

comm = MPI.COMM_WORLD
rank, size = comm.Get_rank(), comm.Get_size()
left, right, last = (rank - 1) % size, (rank + 1) % size, size - 1
lines = []


def say(what, *values):
    def plain(value):
        if isinstance(value, np.ndarray):
            return value.tolist() if value.size < 50 else hashlib.md5(value.tobytes()).hexdigest()
        if isinstance(value, MPI.Status):
            return value.Get_source(), value.Get_tag(), value.Get_count(), value.Is_cancelled()
        return value

    lines.append(f"{what}: {[plain(value) for value in values]}")


def refused(what, call):
    try:
        call()
    except MPI.Exception as error:
        say(what, error.Get_error_class())
    except ValueError, BufferError:
        say(what, "bad buffer")
    else:
        raise AssertionError(what)


def shift(sendbuf, recvbuf):
    status = MPI.Status()
    comm.Sendrecv(sendbuf, right, 3, recvbuf, left, status=status)
    return status


def buffers():
    for code in "?bBhHiIlLqQfdgFDG":
        out = np.zeros(4, code)
        status = shift((np.arange(3) + rank).astype(code), out)
        say(code, out, status.Get_count(MPI._typedict[code]), MPI._typedict[code].Get_name())
    for name in "CHAR WCHAR BYTE BOOL INT64_T UINT16_T REAL8 INTEGER COMPLEX DOUBLE_INT".split():  # noqa: SIM905
        say(name, getattr(MPI, name).Get_size(), getattr(MPI, name).Get_extent())
    x, d = np.arange(8.0) + rank, MPI.DOUBLE
    forms = [x, d], (x, "d"), [x, 3], [x, 3, d], [x, (2, 5), d], [x, 2, 4, d], [x, (None, 6), d]
    others = [x, MPI.BYTE], [None, 0, d], x[:0], np.array(7.0), x.reshape(2, 4).T
    for form in (*forms, *others, array.array("d", [1, rank])):
        out = np.zeros(8)
        say("form", out, shift(form, [out, d]))
    text = bytearray(9)
    say("bytes", shift(b"rank %d" % rank, text).Get_count(MPI.INT), text)
    refused("strided", lambda: comm.Send(x[::2], right))
    refused("read-only", lambda: comm.Recv(b"abc", left))
    refused("remainder", lambda: comm.Send([b"abc", MPI.INT], right))
    refused("rank", lambda: comm.Send(x, size))
    refused("tag", lambda: comm.Send(x, right, -5))
    refused("root", lambda: comm.Bcast(x, size))
    refused("op", lambda: comm.Allreduce(x, x.copy(), MPI.BAND))


def messages():
    status = MPI.Status()
    lengths = [0, 1, 65_472, 65_536, 65_537, 9, 3_000_001, 2]
    sent = [np.random.default_rng([rank, n]).integers(0, 256, n, np.uint8) for n in lengths]
    requests = [comm.Isend(data, right, tag=i % 3) for i, data in enumerate(sent)]
    for tag in (2, 1, -1, -1, 2, -1, -1, -1):
        comm.Probe(left, tag, status)
        out = np.empty(status.Get_count(), np.uint8)
        comm.Recv(out, MPI.ANY_SOURCE, tag, status)
        say("order", out, status)
    MPI.Request.Waitall(requests)
    for n in (5, 500_000) if size > 1 else ():
        request = comm.Isend(np.zeros(n), right)
        refused("truncated", lambda n=n: comm.Recv(np.zeros(n - 1), left))
        request.Wait()
    x = np.full(100_000, rank)
    comm.Sendrecv_replace(x, right, source=left)
    comm.Send(x, MPI.PROC_NULL)
    comm.Recv(x, MPI.PROC_NULL, status=status)
    say("replaced", x, status, comm.recv(source=MPI.PROC_NULL), comm.Iprobe(tag=77))
    say("objects", comm.sendrecv({"a": [rank]}, right, 4, source=left, recvtag=4))
    comm.Barrier()
    if rank > 0:
        (comm.ssend if rank % 2 else comm.send)("x" * 100_000 * rank, 0, tag=rank)
    else:
        seen = [(len(comm.recv(status=status)), status.source, status.tag) for _ in range(last)]
        say("any", sorted(seen))


def requests():
    status, statuses, out = MPI.Status(), [], np.zeros(2)
    never, request = comm.Irecv(out, left, 8), comm.Issend(np.ones(2), right, 9)
    say("pending", never.Test(), request.Test(), MPI.Request.Testany([never]), bool(never))
    comm.Barrier()
    both = [never, comm.Irecv(out, left, 9)]
    say("any", MPI.Request.Waitany(both, status), status, out, MPI.Request.Testall(both))
    never.Cancel()
    say("cancelled", never.Wait(status), status.Is_cancelled(), never == MPI.REQUEST_NULL)
    say("null", request.Wait(), MPI.Request.Waitany(both), MPI.Request.Waitsome(both))
    both = [comm.irecv(source=left, tag=1), comm.isend((rank, "b"), right, 1)]
    say("all", MPI.Request.waitall(both, statuses), statuses[0].tag, MPI.Request.testall(both))
    request = comm.isend(5, right, 2)
    say("one", MPI.Request.waitany([comm.irecv(source=left, tag=2)]), request.wait())
    x = np.zeros(2)
    lasting = [comm.Recv_init(out, left, 6), comm.Send_init(x, right, 6)]
    for step in range(3):
        x[:] = rank + step
        MPI.Prequest.Startall(lasting)
        say("persistent", MPI.Request.Waitall(lasting), out)


def both_ways(name, make, **options):
    for method in (name, f"I{name.lower()}"):
        arguments = make()
        if (request := getattr(comm, method)(*arguments, **options)) is not None:
            request.Wait()
        out = arguments[-1][0] if isinstance(arguments[-1], list) else arguments[-1]
        is_defined = {"Reduce": rank == options.get("root"), "Exscan": rank > 0}.get(name, True)
        say(method, out if is_defined and out is not MPI.IN_PLACE else None)


def collectives(n):
    def own(count=n):
        return np.arange(float(count)) % 7 + rank

    counts = [n + i for i in range(size)]
    layout = counts, [sum(counts[i + 1 :]) + size - i for i in range(size)]
    total, at_root = sum(counts) + size, MPI.IN_PLACE if rank == last else own()
    both_ways("Bcast", lambda: [own()], root=last)
    both_ways("Scatter", lambda: (own(n * size), own()), root=last)
    both_ways("Scatter", lambda: (own(n * size), at_root), root=last)
    both_ways("Scatterv", lambda: ([own(total), *layout, MPI.DOUBLE], own(n + rank)))
    both_ways("Gather", lambda: (own(), own(n * size)))
    both_ways("Gather", lambda: (at_root, own(n * size)), root=last)
    both_ways("Gatherv", lambda: (own(n + rank), [own(total), layout]), root=last)
    both_ways("Allgather", lambda: (own(), [own(n * size), n, MPI.DOUBLE]))
    both_ways("Allgather", lambda: (MPI.IN_PLACE, own(n * size)))
    both_ways("Allgatherv", lambda: (own(n + rank), [own(total), counts]))
    both_ways("Alltoall", lambda: (own(n * size), own(n * size)))
    both_ways("Alltoall", lambda: (MPI.IN_PLACE, own(n * size)))
    mine = [n + rank] * size
    both_ways("Alltoallv", lambda: ([own(total), layout], [own(sum(mine)), mine]))
    both_ways("Reduce", lambda: (own(), own()), root=last, op=MPI.PROD)
    both_ways("Reduce", lambda: (at_root, own()), root=last)
    for name in ("Allreduce", "Scan", "Exscan"):
        both_ways(name, lambda: (own(), -own()))
        both_ways(name, lambda: (MPI.IN_PLACE, own()))
    both_ways("Reduce_scatter", lambda: (own(sum(counts)), own(n + rank)), recvcounts=counts)
    both_ways("Reduce_scatter_block", lambda: (own(n * size), own()))


def append_digits(left, right, datatype):
    if datatype is None:
        return left + right
    x, y = np.frombuffer(left, np.int64), np.frombuffer(right, np.int64)
    y[:] = [int(f"{a}{b}") for a, b in zip(x, y, strict=True)]
    return None


def operations():
    for name in ("SUM", "PROD", "MAX", "MIN", "LAND", "LOR", "LXOR", "BAND", "BOR", "BXOR"):
        out, op = np.zeros(4, np.int32), getattr(MPI, name)
        comm.Allreduce(np.array([rank, -3, 2**30, rank == 1], np.int32), out, op)
        say(name, out, comm.allreduce(rank + 2, op))
    for op in (MPI.MINLOC, MPI.MAXLOC):
        pairs = np.array([(rank % 2, rank), (5, rank)], np.dtype("d,i", align=True))
        comm.Allreduce(MPI.IN_PLACE, [pairs, MPI.DOUBLE_INT], op)
        say("located", pairs, comm.allreduce((rank % 2, rank), op))
    op, out = MPI.Op.Create(append_digits), np.zeros(2, np.int64)
    comm.Allreduce(np.array([rank + 1, 9 - rank]), out, op)
    say("created", out, comm.scan([rank], op), comm.exscan(str(rank)), comm.reduce(rank, root=last))
    op.Free()
    parts = [(rank, i) for i in range(size)]
    say("objects", comm.bcast(parts, last), comm.scatter(parts, last), comm.gather(parts))
    say("objects", comm.allgather(None), comm.alltoall(parts), comm.bcast(np.arange(1e5) + rank))


def communicators():
    twin, half = comm.Dup(), comm.Split(rank % 2, -rank)
    pending = [twin.isend("twin", right), comm.isend("world", right)]
    say("apart", comm.recv(source=left), twin.recv(source=left), MPI.Request.waitall(pending))
    say("half", half.rank, half.allgather(rank), comm.Compare(twin), MPI.COMM_SELF.allreduce(3))
    twin.Free()
    say("null", twin == MPI.COMM_NULL, bool(comm.Split(MPI.UNDEFINED if rank else 0)))
    group = comm.Create(comm.Get_group().Excl([0]))
    say(
        "group",
        group.allgather(rank) if group else None,
        comm.Split_type(MPI.COMM_TYPE_SHARED).size,
    )
    grid = comm.Create_cart(MPI.Compute_dims(size, 2), periods=[True, False])
    say("grid", grid.Get_topo(), grid.Shift(0, 1), grid.Shift(1, -1), grid.Get_cart_rank([-1, 0]))
    say("row", grid.Sub([False, True]).allgather(rank), grid.Dup().dims)
    best = np.argmax(comm.allgather(rank))
    say("NumPy's integers", comm.bcast(rank, best), MPI.Compute_dims(4, np.int64(2)))
    say("fractional color", comm.Split(rank / 2, rank).size)
    say("dims", [MPI.Compute_dims(n, [0, 0, 0]) for n in (7, 24, 72)], MPI.Compute_dims(12, [0, 2]))


def groups():
    world = comm.Get_group()
    even, backwards = world.Incl(range(0, size, 2)), world.Incl(range(last, -1, -1))
    others = world.Excl([0])
    made = [
        even.Dup(),
        MPI.Group.Union(others, even),
        MPI.Group.Intersection(backwards, even),
        MPI.Group.Difference(backwards, even),
    ]
    for group in made:
        is_member = group.rank != MPI.UNDEFINED
        say("group", group.size, is_member and group.rank, group.Translate_ranks(None, world))
    places = world.Translate_ranks([last, 0], even)
    say("places", [None if place == MPI.UNDEFINED else place for place in places])
    names = {MPI.IDENT: "identical", MPI.SIMILAR: "similar", MPI.UNEQUAL: "unequal"}
    say("compared", [names[world.Compare(group)] for group in (world.Dup(), backwards, even)])
    refused("a rank outside", lambda: world.Incl([size]))
    if rank % 2 == 0:
        say("of a group", comm.Create_group(even).allgather(rank))


def polling():
    def until(poll):
        while not (found := poll())[0]:
            time.sleep(0.001)
        return found

    request, later = comm.isend("some", right, 4), receiving(4)
    say("some", until(lambda: MPI.Request.testsome([later])), request.wait())
    request, later = comm.isend("waited", right, 5), receiving(5)
    say("waited", MPI.Request.waitsome([later]), request.wait())
    request, later, status = comm.isend("any", right, 7), receiving(7), MPI.Status()
    until(lambda: [later.Get_status(status)])
    say("any", status.Get_source(), status.Get_tag(), MPI.Request.testany([later]), request.wait())
    say("barrier", comm.Ibarrier().Wait())


def receiving(tag):
    return comm.irecv(source=left, tag=tag)


if __name__ == "__main__":
    begun = MPI.Wtime()
    for part in (buffers, messages, requests, operations, communicators, groups, polling):
        part()
        comm.Barrier()
    collectives(3)
    collectives(40_001)
    time.sleep(0.001)
    say("state", MPI.Get_processor_name(), MPI.Wtime() > begun, MPI.Is_initialized())
    MPI.Finalize()
    say("state", MPI.Is_finalized())
    pathlib.Path(f"{sys.argv[1]}-{rank}").write_text("\n".join(lines))
