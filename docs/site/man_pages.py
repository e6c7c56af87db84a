# SPDX-License-Identifier: Apache-2.0
"""Converts the pages in docs/reference/man to Markdown. It knows only the roff that they use."""

import itertools
import re
import shlex

FONTS = {"B": "strong", "I": "em"}


def plain(text):
    return text.replace("\\-", "-").replace("\\&", "").replace("\\e", "\\")


def styled(font, text):
    """Return roff text as inline Markdown, starting in `font`."""
    parts = re.split(r"\\f([BIR])", plain(text))
    result = ""
    for letter, part in zip([font, *parts[1::2]], parts[::2], strict=True):
        part = re.sub(r"([^\w\s]|_)", r"\\\1", part)  # noqa: PLW2901
        result += f"<{FONTS[letter]}>{part}</{FONTS[letter]}>" if part and letter in FONTS else part
    return result


def inline(line):
    """Return a line of text, or of a font macro such as `.B` or `.IR`."""
    if not line.startswith("."):
        return styled("R", line)
    macro, _, rest = line[1:].partition(" ")
    if not re.fullmatch("[BIR]{1,2}", macro):
        raise ValueError(f"docs/site/man_pages.py does not know the macro .{macro}")
    lexer = shlex.shlex(rest, posix=True)
    lexer.whitespace_split, lexer.escape, lexer.quotes, lexer.commenters = True, "", '"', ""
    words = list(lexer)
    text = (" " if len(macro) == 1 else "").join(map(styled, itertools.cycle(macro), words))
    is_reference = macro == "BR" and words[0].startswith("tessera") and words[1:2] != []
    if is_reference and words[1].startswith("(1)"):
        name = plain(words[0])
        return f"[{name}]({name}.md)" + styled("R", "".join(words[1:])[3:])
    return text


def markdown(name, roff):
    result = [f"# {name}", ""]
    lines = iter(roff.splitlines())
    indent = ""
    for line in lines:
        macro, _, rest = line.partition(" ")
        if macro in ('.\\"', ".TH", ".in"):
            continue
        if macro in (".SH", ".PP", ".TP"):
            indent = "  " if macro == ".TP" else ""
            result.append("")
            if macro == ".SH":
                result += [f"## {rest.capitalize()}", ""]
            elif macro == ".TP":
                result += [inline(next(lines)), ": " + inline(next(lines))]
        elif macro == ".IP":
            result += ["", "- " + inline(next(lines))] if rest else [""]
        elif macro == ".br":
            result[-1] += "\\"
        elif macro == ".nf":
            block = itertools.takewhile(lambda one: one != ".fi", lines)
            result += ["", "```text", *map(plain, block), "```", ""]
        else:
            result.append(indent + inline(line))
    return "\n".join(result) + "\n"
