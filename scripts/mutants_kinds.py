# SPDX-License-Identifier: Apache-2.0
#
# The kinds of small mistakes that scripts/mutants.sh makes in C. They keep the number of lines, so
# that messages with places stay the same.

import collections
import re

# `text` instead of what is from `start` to `end` in the file; with `leaks` it may show only in what
# is never freed.
Mistake = collections.namedtuple("Mistake", "path start end text what leaks")


def without_comments(text):
    """C text with comments, literals and preprocessor lines blanked out, as long as before."""
    pattern = re.compile(
        r'//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\''
        r"|^[ \t]*#(?:\\\n|[^\n])*",
        re.S | re.M,
    )
    return pattern.sub(lambda match: re.sub(r"[^\n]", " ", match.group()), text)


def closing(code, opening):
    """Behind the bracket that closes the one at `opening`."""
    depth = 0
    for at in range(opening, len(code)):
        depth += {"(": 1, ")": -1}.get(code[at], 0)
        if depth == 0:
            return at + 1
    return len(code)


SWAPS = {
    "a bound": {" < ": " <= ", " <= ": " < ", " > ": " >= ", " >= ": " > "},
    "and or": {" && ": " || ", " || ": " && "},
    "truth": {"return true;": "return false;", "return false;": "return true;"},
}
GIVES_BACK = re.compile(r"free|unref|fini|close|release|unmap|sync")
TIME = re.compile(r"_ns\b|\bnow\b|\bdeadline\b")  # a bound moved by a nanosecond is no mistake
NOT_LEFT_OUT = re.compile(r"pthread_\w+|tsi_log|return|if|while|for|switch|sizeof")


def mistakes_in(name, text):
    """All mistakes that can be made in the text of a file, by kind."""
    code = without_comments(text)
    found = collections.defaultdict(list)

    def add(kind, start, end, new, what):
        found[kind].append(Mistake(name, start, end, new, what, kind == "free"))

    for kind, swaps in SWAPS.items():
        for old, new in swaps.items():
            for match in re.finditer(re.escape(old), code):
                line = code[code.rfind("\n", 0, match.start()) + 1 : code.find("\n", match.end())]
                if kind == "a bound" and TIME.search(line):
                    continue
                add(kind, match.start(), match.end(), new, f"“{old.strip()}” is “{new.strip()}”")
    for match in re.finditer(r"\bif (?=\()", code):
        end = closing(code, match.end())
        add(
            "condition",
            match.end(),
            end,
            "(!" + text[match.end() : end] + ")",
            "the condition is turned round",
        )
    for match in re.finditer(r"(?<=[;{}])\s+((?:\(void\)!?)?([a-z]\w*))(?=\()", code):
        end = closing(code, match.end())
        if code[end : end + 1] == ";" and not NOT_LEFT_OUT.fullmatch(match.group(2)):
            kind = "free" if GIVES_BACK.search(match.group(2)) else "call"
            lines = "\n" * text.count("\n", match.start(1), end)
            add(kind, match.start(1), end, lines, f"{match.group(2)}() is left out")
    for match in re.finditer(r"\b(f(?:data)?sync)\([^()]*\)(?= [!=]=)", code):
        add("free", match.start(), match.end(), "0", f"{match.group(1)}() is left out")
    for match in re.finditer(r"^(?:static )?void\n\w+\([^{]*\{\n(.*?)^\}", code, re.S | re.M):
        starts = list(re.finditer(r"(?<=[;}]\n)    (?=[a-z*])", match.group(1)))
        for start in starts:
            at = match.start(1) + start.end()
            add("return", at, at, "return; ", "it returns too early")
    return found
