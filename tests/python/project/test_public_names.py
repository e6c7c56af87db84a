# SPDX-License-Identifier: Apache-2.0
"""Programs that follow the manual of the last release find their names and parameters.

public_names.py made names-VERSION.txt from that release. Do not edit the list: a name may go or
change only if the newest upgrade steps of the changelog name it.
"""

import inspect
import pkgutil
import re

import folders
import pytest
from public_names import compiled_names, signature_of

(LIST,) = folders.HELPERS.glob("names-*.txt")
RELEASED = LIST.read_text().splitlines()
CHANGELOG = (folders.SOURCE / "docs/reference/CHANGELOG.md").read_text()


def upgrade_steps(changelog: str) -> str:
    """Return the upgrade steps of the newest release, if that is not the one of the list."""
    newest = re.split(r"(?m)^## ", changelog)[1]
    if newest.startswith(LIST.stem.removeprefix("names-")):
        return ""
    return "".join(part for part in re.split(r"(?m)^### ", newest) if part.startswith("Upgrad"))


def is_announced(name: str, changelog: str = CHANGELOG) -> bool:
    pattern = rf"(?<!\w){re.escape(name.replace(':', '.'))}(?!\.?\w)"
    return re.search(pattern, upgrade_steps(changelog)) is not None


def first_gone(name: str) -> str | None:
    """Return the outermost part of a Python name that no longer exists."""
    dotted = name.replace(":", ".").split(".")
    for count in range(2, len(dotted) + 1):
        try:
            value = pkgutil.resolve_name(".".join(dotted[:count]))
        except ImportError, AttributeError:
            return ".".join(dotted[:count])
        if inspect.ismodule(value) and value.__spec__.origin is None:  # it is only for old pickles
            return ".".join(dotted[:count])
    return None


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


def test_only_the_newest_upgrade_steps_announce_a_change():
    text = """# Changelog
## 99.0
### Upgrading
`tessera.a` is gone. Use `tessera.b.c`.
### New
`tessera.d`
## 98.0
### Upgrading
`tessera.e`
"""
    assert [name for name in "abde" if is_announced(f"tessera.{name}", text)] == ["a"]


@pytest.mark.direct
def test_no_python_name_or_parameter_is_gone():
    broken = set()
    for line in (line.removeprefix("python ") for line in RELEASED if line.startswith("python ")):
        name, _, old = line.partition("(")
        if (gone := first_gone(name)) is not None:
            if not is_announced(gone):
                broken.add(f"{gone} is gone")
        elif (
            old
            and not accepts(new := signature_of(pkgutil.resolve_name(name)), old)
            and not is_announced(name)
        ):
            broken.add(f"{line} has become {new}")
    assert not broken, "\n".join(sorted(broken))


def test_no_name_of_c_or_cpp_or_fortran_is_gone_or_changed():
    now = compiled_names(folders.SOURCE)
    lines = [line for line in RELEASED if not line.startswith("python ") and line not in now]
    gone = [
        line for line in lines if not is_announced(re.split("[ .:]", line.partition("(")[0])[-1])
    ]
    assert not gone, "\n".join(gone)
