# SPDX-License-Identifier: Apache-2.0
"""The text in which a worker reports an exception has a fixed size, wherever the code is installed."""

import errno

import pytest
from tessera._runtime import errors

LIBRARY = """
def descend(depth, name):
    if depth == 0:
        raise FileNotFoundError(2, "No such file or directory", name)
    return step(depth - 1, name)

def step(depth, name):
    return descend(depth, name)
"""
PROGRAM = "def read(depth, name):\n    return descend(depth, name)\n"


def raised_in(prefix, depth, name):
    names = {}
    exec(compile(LIBRARY, f"{prefix}/library/files.py", "exec"), names)
    exec(compile(PROGRAM, f"{prefix}/project/analysis.py", "exec"), names)
    with pytest.raises(FileNotFoundError) as caught:
        names["read"](depth, name)
    return caught.value.with_traceback(caught.tb.tb_next)


@pytest.mark.parametrize("depth", [0, 1, 40])
@pytest.mark.parametrize("name_length", [12, 150])
@pytest.mark.parametrize("prefix_length", [5, 60, 300])
def test_a_report_names_the_function_and_the_innermost_frame(prefix_length, name_length, depth):
    name = "n" * name_length
    text = errors.report(raised_in("/opt/".ljust(prefix_length, "p"), depth, name))

    error = errors.exception_of("TESS_EINVAL", f"map_blocks(read), chunk 0 (0,): {text}")

    assert len(text.encode()) <= errors.REPORT_BYTES_MAX
    assert (type(error), error.errno, error.filename) == (FileNotFoundError, errno.ENOENT, name)
    assert 'project/analysis.py", line 2, in read' in error.__notes__[-1]
    assert 'library/files.py", line 4, in descend' in error.__notes__[-1]


class AnswerError(Exception):
    def __init__(self, status, url):
        self.status, self.url = status, url

    def __str__(self):
        return f"{self.status} for {self.url}"


def test_an_exception_that_arrives_without_its_attributes_can_be_printed():
    message = f"read, chunk 0 (0,): raised {__name__}.AnswerError: 403 for a.zarr"

    error = errors.exception_of("TESS_EINVAL", message)

    assert isinstance(error, AnswerError) and str(error) == message and message in repr(error)
