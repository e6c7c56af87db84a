# SPDX-License-Identifier: Apache-2.0
"""Assembles the sources of the documentation site: stage.py DIRECTORY

The Markdown pages are written to be read in the repository, so their links point to headers, manual
pages and examples. This script copies the pages, points those links to pages of the site, and
generates the references. The sidebar follows docs/README.md. Doxygen's XML must already be in
`xml`, next to DIRECTORY.
"""

import os
import pathlib
import re
import shutil
import sys

import c_reference
import man_pages
import python_reference

ROOT = pathlib.Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
MAN = DOCS / "reference/man"
DECISIONS = DOCS / "internals/decisions"
IMAGES = (".png", ".svg")
LINK = re.compile(r"(?<=\]\()([^)#\s:]+)(?=(?:#[^)]*)?\))")
CODE = re.compile(r"(^```.*?^```$|`[^`\n]*`)", re.M | re.S)
LANGUAGES = {
    ".c": "c",
    ".h": "c",
    ".cpp": "cpp",
    ".hpp": "cpp",
    ".f90": "fortran",
    ".py": "python",
    ".service": "ini",
    ".yaml": "yaml",
    ".sh": "sh",
}


class Site:
    def __init__(self, out):
        self.out = out
        self.headers = c_reference.header_names(ROOT)

    def write(self, name, text):
        (self.out / name).parent.mkdir(parents=True, exist_ok=True)
        (self.out / name).write_text(text, "utf-8")

    def listing(self, path):
        """Make a page that shows a source file, or links to the files of a directory."""
        name = path.relative_to(ROOT).as_posix()
        page = f"files/{name}.md"
        if path.is_dir():
            body = "".join(
                f"- [{file.relative_to(path)}](/{self.listing(file)})\n"
                for file in sorted(path.rglob("*"))
                if file.suffix in LANGUAGES
            )
        else:
            body = f"````{LANGUAGES.get(path.suffix, 'text')}\n{path.read_text('utf-8')}````\n"
        self.write(page, f"---\norphan: true\nnosearch: true\n---\n\n# {name}\n\n{body}")
        return page

    def page_of(self, path):
        """The name in the site of a file or a directory of the repository."""
        name = path.relative_to(ROOT).as_posix()
        special = {
            "README.md": "index.md",
            "CONTRIBUTING.md": "CONTRIBUTING.md",
            "SECURITY.md": "SECURITY.md",
            "include/tessera.h": "c/index.md",
            "include/tessera.hpp": "cpp.rst",
            "python/tessera": "api/index.rst",
            "docs/README.md": "contents.md",
            "docs/reference/man": "reference/man/index.md",
            "docs/internals/decisions": "internals/decisions/index.md",
            "docs/internals/decisions/README.md": "internals/decisions/index.md",
        }
        if name in special:
            return special[name]
        if path.parent == ROOT / "include/tessera" and path.stem in self.headers:
            return f"c/{path.stem}.rst"
        if path.parent == MAN:
            return f"reference/man/{path.stem}.md"
        if name.startswith("docs/") and path.suffix in (".md", *IMAGES):
            return name.removeprefix("docs/")
        return self.listing(path)

    def copy_page(self, path, ending=""):
        page = self.page_of(path)

        def relink(match):
            target = (path.parent / match[0]).resolve()
            if not target.exists():
                sys.exit(f"{path.relative_to(ROOT)}: broken link to {match[0]}")
            return os.path.relpath(self.page_of(target), os.path.dirname(page) or ".")

        parts = CODE.split(path.read_text("utf-8"))
        parts[::2] = [LINK.sub(relink, part) for part in parts[::2]]
        self.write(page, "".join(parts) + ending)


def toctree(entries, *options):
    return "\n".join(["", "```{toctree}", *options, "", *entries, "```", ""])


def sidebar(site):
    """One table of contents for each chapter of docs/README.md, with the pages that it lists."""
    text = toctree([site.page_of(DOCS / "README.md")], ":hidden:")
    for chapter in (DOCS / "README.md").read_text("utf-8").split("\n## ")[1:]:
        title = chapter.partition("\n")[0]
        pages = [site.page_of((DOCS / link).resolve()) for link in LINK.findall(chapter)]
        text += toctree(pages, f":caption: {title}", ":hidden:")
    return text


def main(out):
    site = Site(out)
    endings = {
        ROOT / "README.md": sidebar(site),
        DECISIONS / "README.md": toctree(["0*"], ":glob:", ":hidden:"),
    }
    top_pages = [ROOT / name for name in ("README.md", "CONTRIBUTING.md", "SECURITY.md")]
    for path in (*top_pages, *DOCS.rglob("*.md")):
        site.copy_page(path, endings.get(path, ""))
    for path in DOCS.rglob("*"):
        if path.suffix in IMAGES:
            (out / site.page_of(path)).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, out / site.page_of(path))
    for path in MAN.glob("*.1"):
        site.write(site.page_of(path), man_pages.markdown(path.stem, path.read_text("utf-8")))
    programs = toctree(["tessera*"], ":glob:", ":maxdepth: 1")
    site.write(site.page_of(MAN), "# Command-line programs\n" + programs)
    for name, text in (
        c_reference.pages(ROOT, out.parent / "xml") | python_reference.pages()
    ).items():
        site.write(name, text)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
