# SPDX-License-Identifier: Apache-2.0
"""What a script defines reaches a worker, which never runs the script, and errors come back."""

import pickle
import threading

import aiohttp
import multidict
import numpy as np
import pytest
import tessera.array as da
import yarl
from daemons import PATIENCE
from tessera._serialize import failures, pickling
from tessera.distributed import Client

SCRIPT = """
import dataclasses, enum, functools, typing
import numpy as np

type Block = np.ndarray
type Pair[T] = tuple[T, T]
type Tree = list[Tree] | int
type Unknown = OnlyForTypeCheckers
Count = typing.NewType("Count", int)
OFFSET = 1

@functools.cache
def shifted(n): return n + OFFSET

@functools.lru_cache(maxsize=2, typed=True)
def fibonacci(n): return n if n < 2 else fibonacci(n - 1) + fibonacci(n - 2)

@functools.singledispatch
def size(value): return 1

@size.register
def _(value: list): return sum(map(size, value))

class Band(enum.IntEnum):
    RED = 4

@dataclasses.dataclass(frozen=True, slots=True)
class Box[T, *Shape, **Call]:
    value: T

class Model:
    @functools.cache
    def twice(self, n): return 2 * n
    @functools.singledispatchmethod
    def kind(self, value): return 0
    @kind.register
    def _(self, value: int): return 7
    def scaled(self, n, by): return n * by
    twelve = functools.partialmethod(scaled, 4, by=3)

class Missing:
    def __reduce__(self): return "MISSING"

MISSING = Missing()

def annotated(a: Block = 1, b: Pair[int] = 2, c: Tree = 3, d: Unknown = 4) -> Count:
    return Count(a + b + c + d)

def checked(n: OnlyForTypeCheckers = 5, *, by=2): return n * by

def enclosed():
    inner = functools.cache(lambda n: n + 10)
    return lambda: inner(1)
"""
CALLS = [
    "shifted(1)",
    "fibonacci(30) + fibonacci.cache_info().maxsize",
    "size([1, [2, 3]])",
    "Box(Band.RED).value",
    "Model().twice(2) + Model().kind(1) + Model().twelve()",
    "annotated()",
    "checked()",
    "enclosed()()",
    "int(Block.__value__ is np.ndarray and Tree.__value__ == list[Tree] | int)",
    "int(Pair.__value__.__args__ == Pair.__type_params__ * 2)",
]


@pytest.fixture(scope="module")
def client():
    with Client(n_workers=1, allow_pickle=True, timeout=PATIENCE, dashboard_address=None) as made:
        yield made


@pytest.fixture
def script():
    exec(SCRIPT, scope := {"__name__": "__main__"})
    return scope


@pytest.mark.usefixtures("untranslated")
@pytest.mark.parametrize("call", CALLS)
def test_a_worker_gives_the_result_of_the_script(client, script, call):
    function = eval(f"lambda block=0: block + {call}", script)
    assert client.submit(function).result() == function()
    found = da.zeros(4, chunks=2).map_blocks(function, dtype=float).compute()
    np.testing.assert_array_equal(found, function(np.zeros(4)))


def test_a_cached_function_is_sent_with_its_present_globals(client, script):
    assert client.submit(script["shifted"], 1, pure=False).result() == 2
    script["OFFSET"] = 5
    assert client.submit(script["shifted"], 1, pure=False).result() == 6


def test_a_singleton_returns_as_itself(client, script):
    assert client.submit(lambda x: x, script["MISSING"]).result() is script["MISSING"]


def test_what_a_worker_can_import_is_sent_by_name():
    assert pickling.loads(pickling.dumps(pickling.pickler_class)) is pickling.pickler_class


def refused():
    headers = multidict.CIMultiDictProxy(multidict.CIMultiDict(Server="test"))
    request = aiohttp.RequestInfo(yarl.URL("http://data.invalid/a"), "GET", headers)
    return aiohttp.ClientResponseError(request, (), status=403, message="No", headers=headers)


class LockError(Exception):
    def __init__(self):
        self.lock = threading.Lock()

    def __str__(self):
        return f"locked: {self.lock.locked()}"


@pytest.mark.parametrize("make", [refused, LockError])
def test_an_exception_with_parts_that_cannot_be_pickled_keeps_its_text(make):
    error = make()
    for _ in range(2):  # as from a runner to its worker, and on to the client
        error = failures.rebuild(pickle.loads(pickle.dumps(failures.describe(error))))
        assert isinstance(error, type(make())) and str(error) == str(make())
        assert repr(error).startswith(type(make()).__name__)


def test_the_plain_parts_of_such_an_exception_remain():
    error = failures.rebuild(failures.describe(refused()))
    assert (error.status, error.request_info.method, error.headers["Server"]) == (
        403,
        "GET",
        "test",
    )
