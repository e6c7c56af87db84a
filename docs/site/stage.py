# SPDX-License-Identifier: Apache-2.0
"""Assembles the sources of the documentation site: stage.py DIRECTORY

The Markdown pages are written to be read in the repository, so their links point to headers, manual
pages and examples. This script copies the pages, points those links to pages of the site, and
generates the references. Doxygen's XML must already be in `xml`, next to DIRECTORY.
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
            "include/tessera.h": "c/index.md",
            "include/tessera.hpp": "cpp.rst",
            "docs/man": "man/index.md",
            "docs/decisions": "decisions/index.md",
            "docs/decisions/README.md": "decisions/index.md",
        }
        if name in special:
            return special[name]
        if path.parent == ROOT / "include/tessera" and path.stem in self.headers:
            return f"c/{path.stem}.rst"
        if path.parent == DOCS / "man":
            return f"man/{path.stem}.md"
        if name.startswith("docs/") and path.suffix in (".md", ".png", ".svg"):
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


def contents(pattern, option):
    return f"\n```{{toctree}}\n:glob:\n{option}\n\n{pattern}\n```\n"


def main(out):
    site = Site(out)
    site.copy_page(ROOT / "README.md", "\n" + (DOCS / "site/contents.md").read_text("utf-8"))
    for path in (ROOT / "CONTRIBUTING.md", *DOCS.glob("*.md"), *DOCS.glob("decisions/0*.md")):
        site.copy_page(path)
    for path in (*DOCS.glob("*.png"), *DOCS.glob("*.svg")):
        shutil.copy(path, out)
    for path in DOCS.glob("man/*.1"):
        site.write(site.page_of(path), man_pages.markdown(path.stem, path.read_text("utf-8")))
    site.write("man/index.md", "# Command-line programs\n" + contents("tessera*", ":maxdepth: 1"))
    site.copy_page(DOCS / "decisions/README.md", contents("0*", ":hidden:"))
    for name, text in (
        c_reference.pages(ROOT, out.parent / "xml") | python_reference.pages()
    ).items():
        site.write(name, text)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
