# SPDX-License-Identifier: Apache-2.0
"""Prints a public header with its plain `//` comments turned into Doxygen comments.

The first comment describes the file. Any other comment describes the declaration below it, and
further functions in the same paragraph refer to that one. The macros that wrap a function under
its own name are removed.
"""

import pathlib
import re
import sys
import textwrap

WRAPPER = re.compile(r"^#define tess_\w+\((?:.*\\\n)*.*\n", re.M)
DIRECTIVE = re.compile(r"^ *// (SPDX|clang-format).*\n| *// NOLINT.*", re.M)
COMMENT = re.compile(r"(?:^ *//.*\n)+", re.M)
# Doxygen lists a C++ member twice if it is declared with `&` and defined outside its class.
MEMBER_DEFINITION = re.compile(r"^(?:.+\n)*\w+::\w+\(.*&\n\{\n(?:.+\n)*?\}\n", re.M)
FUNCTION = re.compile(r"^(?:TESS_NODISCARD )?TESS_API\b[^(;]*?\b(tess_\w+)\(", re.M)


def escape(text):
    """Escape what Doxygen would take for markup, except code and *emphasized terms*."""
    parts = re.split(r"(`[^`]*`|\B\*[a-z]+(?: [a-z]+)*\*\B)", text)
    parts[::2] = [re.sub(r'([\\@<>#%&$*"]|--|::|\b_)', r"\\\1", part) for part in parts[::2]]
    return "".join(parts)


def convert(comment):
    """Return a comment in Doxygen's form. A paragraph that is indented by four spaces is code."""
    text = re.sub(r"^ *// ?", "", comment, flags=re.M)
    parts = re.split(r"\n\n((?:    .*\n+)+)", text)
    parts[::2] = map(escape, parts[::2])
    parts[1::2] = (
        f"\n\n@code{{.c}}\n{textwrap.dedent(code).strip()}\n@endcode\n\n" for code in parts[1::2]
    )
    return "".join(f"/// {line}\n" for line in "".join(parts).splitlines())


def refer_to_first(paragraph):
    """Give each function without a comment a reference to the function above that has one."""
    described = None

    def mark(match):
        nonlocal described
        above = paragraph[: match.start()].splitlines()
        if above and above[-1].startswith("///"):
            described = match[1]
        elif described:
            return f"/// See {described}().\n{match[0]}"
        return match[0]

    return FUNCTION.sub(mark, paragraph)


def main(path):
    text = WRAPPER.sub("", DIRECTIVE.sub("", pathlib.Path(path).read_text("utf-8")))
    text = COMMENT.sub(lambda match: convert(match[0]), MEMBER_DEFINITION.sub("", text))
    text = re.sub(
        r"^(?!///)(.*\S +)// (.*)", lambda m: f"{m[1]}///< {escape(m[2])}", text, flags=re.M
    )
    text = "\n\n".join(map(refer_to_first, text.split("\n\n")))
    sys.stdout.buffer.write(f"/// @file\n///\n{text}".encode())


if __name__ == "__main__":
    main(sys.argv[1])
