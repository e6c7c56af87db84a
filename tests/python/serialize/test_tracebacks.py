# SPDX-License-Identifier: Apache-2.0
"""Tools show the traceback of a call on a worker as they show that of a local call."""

import io
import pdb
import sys
import traceback

import cloudpickle
import pytest
from calling import LOCAL, Refused
from tessera._serialize import tracebacks
from tessera.distributed import Client

cloudpickle.register_pickle_by_value(sys.modules[__name__])


@pytest.fixture(scope="module")
def client():
    with Client(n_workers=1, threads_per_worker=1, allow_pickle=True, **LOCAL) as opened:
        yield opened


def divide():
    count = 0
    return 5 + 1 / count


def several_lines():
    return sum(
        (divide() for _ in "é"),
        start=1,
    )


def chained():
    try:
        divide()
    except ZeroDivisionError as error:
        raise Refused(3, detail="none") from error


def caught(function):
    try:
        function()
    except Exception as error:
        return error.with_traceback(error.__traceback__.tb_next)


def grouped():
    raise ExceptionGroup("both", [caught(divide), ExceptionGroup("inner", [caught(chained)])])


def recursive(depth=200):
    return recursive(depth - 1) if depth else eval("1 / 0")


@pytest.mark.parametrize("function", [divide, several_lines, chained, grouped, recursive])
def test_the_text_is_that_of_a_local_error(client, function):
    error = client.submit(function).exception()
    assert traceback.format_exception(error) == traceback.format_exception(caught(function))


@pytest.mark.parametrize("mode", ["Plain", "Context", "Verbose"])
def test_ipython_shows_the_lines(client, mode):
    from IPython.core.ultratb import AutoFormattedTB

    error = client.submit(several_lines).exception()
    formatter = AutoFormattedTB(mode=mode, theme_name="nocolor")
    text = formatter.text(type(error), error, error.__traceback__)
    assert "several_lines" in text and "return 5 + 1 / count" in text


def test_pytest_shows_the_whole_function(client):
    with pytest.raises(ZeroDivisionError) as raised:
        client.submit(divide).result()
    assert "def divide():\n        count = 0\n>       return 5 + 1" in str(raised.getrepr())


def test_the_debugger_walks_the_frames(client):
    commands, output = io.StringIO("longlist\nup 2\nlist\nquit\n"), io.StringIO()
    debugger = pdb.Pdb(stdin=commands, stdout=output, nosigint=True, readrc=False)
    debugger.reset()
    debugger.interaction(None, client.submit(several_lines).traceback())
    assert "->\t    return 5 + 1 / count" in output.getvalue()
    assert "->\t    return sum(" in output.getvalue()


def test_frames_from_an_older_journal_have_their_lines_and_no_caller():
    entry = tracebacks.rebuild([("a.py", "outer", 7), ("b.py", "inner", None)])
    assert [one.lineno for one in traceback.extract_tb(entry)] == [7, 1]
    assert entry.tb_frame.f_back is None
