# SPDX-License-Identifier: Apache-2.0
"""Sphinx's settings. scripts/docs.sh builds the site from the pages that stage.py assembles."""

import gc
import inspect
import pathlib
import sys

import tessera
from docutils import nodes
from sphinx import addnodes

project = "Tessera"
release = tessera.__version__
extensions = [
    "breathe",
    "myst_parser",
    "sphinx.ext.autodoc",
    "sphinx.ext.autosummary",
    "sphinx.ext.napoleon",
]
default_role = "code"
highlight_language = "none"
smartquotes = False  # they would turn the two hyphens of a flag into a dash
toc_object_entries_show_parents = "hide"

myst_heading_anchors = 4
myst_enable_extensions = ["deflist"]

autodoc_typehints = "none"  # the docstrings state the types
autodoc_use_type_comments = False
autosummary_generate = False
napoleon_google_docstring = False
napoleon_use_ivar = True
napoleon_use_rtype = False

breathe_projects = {"tessera": pathlib.Path(__file__).resolve().parents[2] / "build/docs/xml"}
breathe_default_project = "tessera"
breathe_domain_by_extension = {"h": "c", "hpp": "cpp"}
breathe_show_include = False

# Examples in the headers elide code with an ellipsis, which is not C. They are still highlighted.
suppress_warnings = ["misc.highlighting_failure"]

html_theme = "furo"
html_title = f"Tessera {release}"
html_static_path = ["static"]
html_css_files = ["site.css"]
html_copy_source = False
html_show_copyright = False

TITLES = {}


def title_only(toc):
    """Return a page's table of contents without its sections and objects."""
    toc = toc.deepcopy()
    for item in toc.children:
        for below in item.children[1:]:
            below.children = [node for node in below if isinstance(node, addnodes.toctree)]
    return toc


def speed_up_sidebar(app, pagename, template, context, doctree):
    """The sidebar shows only titles, but Sphinx would copy every function's entry for each page."""
    toctree, env = context["toctree"], app.env

    def from_titles(**options):
        if not TITLES:
            TITLES.update((name, title_only(toc)) for name, toc in env.tocs.items())
        whole, env.tocs = env.tocs, TITLES
        try:
            return toctree(**options)
        finally:
            env.tocs = whole

    context["toctree"] = from_titles


def skip_class_attribute(app, what, name, value, skip, options):
    """A class that is an attribute of another is documented under its own name."""
    return True if what == "class" and inspect.isclass(value) else None


def qualify_types(app, doctree):
    """Look for a type in the docstring's own package, instead of any name that ends like it."""
    for node in doctree.findall(addnodes.pending_xref):
        if node.get("refdomain") != "py" or not node.attributes.pop("refspecific", False):
            continue
        module = node.get("py:module") or ""
        for home in (module, module.rpartition(".")[0], "tessera.array", "tessera.distributed"):
            known = vars(sys.modules[home]) if home in sys.modules else {}
            if inspect.isclass(known.get(node["reftarget"])):
                node["reftarget"] = f"{home}.{node['reftarget']}"
                break


def unlink_addresses(app, doctree):
    """An address in running text, such as tcp://host:port, is an example and not a link."""
    for node in list(doctree.findall(nodes.reference)):
        if node.get("refuri") == node.astext() and "://" in node.astext():
            node.replace_self(nodes.literal(text=node.astext()))


def setup(app):
    gc.set_threshold(200_000)  # documents are millions of small objects that refer to each other
    app.connect("html-page-context", speed_up_sidebar, priority=100)
    app.connect("doctree-read", qualify_types)
    app.connect("doctree-read", unlink_addresses)
    app.connect("autodoc-skip-member", skip_class_attribute)
