# SPDX-License-Identifier: Apache-2.0
"""Programs that were written against a release find all their names and parameters.

public_names.py made each names-RELEASE.txt from that release. Never edit the lists.
"""

import os
import pathlib
import pkgutil

import folders
import pytest
from public_names import compiled_names, signature_of

HERE = folders.HELPERS
RELEASED = sorted({x for path in HERE.glob("names-*.txt") for x in path.read_text().splitlines()})


def parsed(signature):
    """The positional parameters (None: it has no name for callers), the keywords, the required
    ones of both, and the stars."""
    words = [word for word in signature.strip("()").split(",") if word]
    unnamed = words.index("/") if "/" in words else 0
    words = [word for word in words if word != "/"]
    count = next((i for i, word in enumerate(words) if word[0] == "*"), len(words))
    positional = [None] * unnamed + [word.rstrip("=") for word in words[unnamed:count]]
    keywords = {word.rstrip("=") for word in words[unnamed:] if word[0] != "*"}
    required = {
        i if i < count else word
        for i, word in enumerate(words)
        if word[0] != "*" and word[-1] != "="
    }
    stars = {word.count("*") for word in words if word[0] == "*" and word != "*"}
    return positional, keywords, required, stars


def accepts(new, old):
    """Whether every call that fits the signature `old` fits `new`."""
    positional, keywords, required, stars = parsed(new)
    old_positional, old_keywords, old_required, old_stars = parsed(old)
    return (
        len(old_positional) <= len(positional)
        and all(was in (None, now) for was, now in zip(old_positional, positional, strict=False))
        and old_keywords <= keywords
        and required <= old_required
        and old_stars <= stars
    )


@pytest.mark.parametrize(
    ("new", "verdict"),
    [
        ("(y,a,b=,c=,*,k=,more=,**options)", True),
        ("(x,/,a=,b=,k=,**rest)", True),
        ("(x,/,a,*,k=,**rest)", False),
        ("(x,/,b,a=,*,k=,**rest)", False),
        ("(x,/,a,b,*,k=,**rest)", False),
        ("(x,/,a,*,b=,k=,**rest)", False),
        ("(x,a,/,b=,*,k=,**rest)", False),
        ("(x,/,a,b=,**rest)", False),
        ("(x,/,a,b=,*,k=,new,**rest)", False),
        ("(x,/,a,b=,*,k=)", False),
    ],
)
def test_a_signature_may_only_grow(new, verdict):
    assert accepts(new, "(x,/,a,b=,*,k=,**rest)") == verdict


@pytest.mark.direct
def test_no_python_name_or_parameter_is_gone():
    broken = []
    for line in (line.removeprefix("python ") for line in RELEASED if line.startswith("python ")):
        name, _, old = line.partition("(")
        try:
            new = signature_of(pkgutil.resolve_name(name))
        except ImportError, AttributeError:
            broken.append(f"{name} is gone")
        else:
            if old and not accepts(new, old):
                broken.append(f"{line} has become {new}")
    assert not broken, "\n".join(broken)


def test_no_name_of_c_or_cpp_or_fortran_is_gone_or_changed():
    now = compiled_names(HERE.parents[1], pathlib.Path(os.environ["TESSERA_BIN"]).parent)
    gone = [line for line in RELEASED if not line.startswith("python ") and line not in now]
    assert not gone, "\n".join(gone)
