# SPDX-License-Identifier: Apache-2.0
"""The pages of the C and C++ reference: one for each header, listing what Doxygen found in it."""

import re
import xml.etree.ElementTree as ET

# Headers that hold only the machinery behind other macros.
INTERNAL = ("export", "arguments")
INTERNAL_MACRO = re.compile(
    r"TESS_(AXES_(GIVEN|LAST_|LEAVE|LISTED|LOOK_|OF_)|BUFFER_|NUMBER$|SITED)"
)
SECTIONS = {
    "Types": ("typedef", "enum", "struct"),
    "Functions": ("function",),
    "Macros": ("define",),
}


def header_names(root):
    """The public headers in the order in which tessera.h includes them, directly or not."""

    def included(path):
        for name in re.findall(r'#include "tessera/(\w+)\.h"', path.read_text("utf-8")):
            if name not in names:
                names.append(name)
                included(root / f"include/tessera/{name}.h")

    names = []
    included(root / "include/tessera.h")
    return [name for name in names if name not in INTERNAL]


def public_macros(root):
    """Macros that a comment, a page or an example mentions, or that no header uses itself."""
    headers = "".join(path.read_text("utf-8") for path in (root / "include/tessera").glob("*.h"))
    others = [*root.glob("docs/**/*.md"), *root.glob("examples/**/*.c")]
    mentions = " ".join([*re.findall(r"//.*", headers), *(p.read_text("utf-8") for p in others)])
    uses = re.sub(r"#define \w+", "", headers)
    defined = set(re.findall(r"#define (TESS_\w+)", headers))
    mentioned, used = (set(re.findall(r"TESS_\w+", text)) for text in (mentions, uses))
    public = (defined & mentioned) | (defined - used)
    return {name for name in public if not INTERNAL_MACRO.match(name)}


def members(compound):
    """The kind and the name of each declaration of a header, in their order."""
    yield from (("struct", inner.text) for inner in compound.iter("innerclass"))
    found = [(member.get("kind"), member.findtext("name")) for member in compound.iter("memberdef")]
    yield from dict.fromkeys(found)


def header_page(name, compound, macros):
    text = f"{name}.h\n{'=' * (len(name) + 2)}\n\n"
    text += f".. doxygenfile:: {name}.h\n   :sections: detaileddescription\n\n"
    found = [one for one in members(compound) if one[0] != "define" or one[1] in macros]
    for title, kinds in SECTIONS.items():
        entries = [
            f".. doxygen{kind}:: {member}\n"
            + ("   :members:\n   :undoc-members:\n" if kind == "struct" else "")
            for kind, member in found
            if kind in kinds
        ]
        if entries:
            text += f"{title}\n{'-' * len(title)}\n\n" + "\n".join(entries) + "\n"
    return text


def summary(path):
    """The first sentence of a header's opening comment."""
    paragraph = re.split(r"^//\n|^\n", path.read_text("utf-8"), flags=re.M)[1]
    return re.split(r"(?<=\.) ", " ".join(paragraph.replace("//", "").split()))[0]


def unlink_code(xml):
    """Remove the links in example code, because Breathe drops the indentation in front of one."""
    for path in xml.glob("*.xml"):
        parts = re.split(r"(<codeline>.*?</codeline>)", path.read_text("utf-8"))
        parts[1::2] = (re.sub(r"</?ref\b[^>]*>", "", line) for line in parts[1::2])
        path.write_text("".join(parts), "utf-8")


def pages(root, xml):
    """Return the text of each page by its path in the site."""
    unlink_code(xml)
    names, macros = header_names(root), public_macros(root)
    result = {}
    rows = []
    for name in names:
        compound = ET.parse(xml / f"{name.replace('_', '__')}_8h.xml").getroot()
        result[f"c/{name}.rst"] = header_page(name, compound, macros)
        about = summary(root / f"include/tessera/{name}.h").replace("|", "\\|")
        rows.append(f"| [{name}.h]({name}.rst) | {about} |\n")
    result["c/index.md"] = (
        "# C reference\n\n"
        "```{doxygenfile} tessera.h\n:sections: detaileddescription\n```\n\n"
        f"| Header | Contents |\n|---|---|\n{''.join(rows)}\n"
        "```{toctree}\n:hidden:\n\n" + "\n".join(names) + "\n```\n"
    )
    result["cpp.rst"] = (
        "C++ reference\n=============\n\n"
        ".. doxygenfile:: tessera.hpp\n   :sections: detaileddescription\n\n"
        "The classes are :cpp:class:`tessera::session`, :cpp:class:`tessera::array` and\n"
        ":cpp:struct:`tessera::error`. See :doc:`guide/languages` for an overview.\n\n"
        ".. doxygennamespace:: tessera\n   :content-only:\n   :members:\n   :undoc-members:\n"
    )
    return result
