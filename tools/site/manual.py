"""A Sphinx extension that builds a site from Markdown that was written to be read in the repository.

The index, docs/README.md, decides which pages the site has, and gives the navigation its sections and titles. Headings
get the anchors that they have on GitHub. A link to any file that is not a page of the site leads to the repository.
"""

import posixpath
import re
from pathlib import Path

from docutils import nodes
from pygments.lexers.special import TextLexer
from sphinx.application import Sphinx
from sphinx.config import Config

REPOSITORY = "https://github.com/lacre-metrology/lacre/blob/main/"
HOME = "index"  # the repository's README
INDEX = "docs/README"
DECISIONS = "docs/adr/README"
COMMANDS = "docs/reference/commands"  # build.sh writes the commands' help to the folder of this name

# An item of a list in the index that begins with a link to a whole page.
ITEM = re.compile(r"(?:-|\d+\.) \[([^]]+)\]\(([^)#]+)\.md\)")


def resolve(page: str, target: str) -> str:
    """Return the path in the repository of a target that is relative to page."""
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), target))


def read_sections(app: Sphinx) -> dict[str, dict[str, str]]:
    """Return the index's sections, each with the titles of its pages. A page belongs where it is first listed."""
    sections: dict[str, dict[str, str]] = {}
    listed = {HOME, "README"}
    titles: dict[str, str] = {}
    for line in Path(app.srcdir, INDEX + ".md").read_text(encoding="utf-8").splitlines():
        if line.startswith("## "):
            titles = sections.setdefault(line.removeprefix("## "), {})
        item = ITEM.match(line)
        if item is None:
            continue
        page = resolve(INDEX, item[2])
        if page not in listed:
            listed.add(page)
            titles[page] = item[1]
    return sections


def choose_pages(app: Sphinx, config: Config) -> None:
    """Limit the site to docs/ and the pages that the index lists. An unlisted page in docs/ is then a warning."""
    listed = [page + ".md" for titles in read_sections(app).values() for page in titles]
    config["include_patterns"] = [HOME + ".md", "docs", "docs/**", *listed, *parents(listed)]


def parents(files: list[str]) -> set[str]:
    """Return the directories that contain the files, because Sphinx enters only those that a pattern includes."""
    return {str(parent) for file in files for parent in Path(file).parents}


def toctree(entries: list[str], *options: str) -> str:
    """Return the directive that adds the entries to the navigation."""
    return "\n".join(["", "```{toctree}", *options, "", *entries, "```", ""])


def add_navigation(app: Sphinx, page: str, source: list[str]) -> None:
    """Append the index to the source of the home page. The decisions and the commands go below their own pages."""
    if page == HOME:
        source[0] += toctree([f"Index </{INDEX}>"], ":hidden:")
        for caption, titles in read_sections(app).items():
            entries = [f"{title} </{listed}>" for listed, title in titles.items()]
            source[0] += toctree(entries, ":hidden:", f":caption: {caption}")
    elif page == DECISIONS:
        source[0] += toctree(["0*"], ":hidden:", ":glob:")
    elif page == COMMANDS:
        source[0] += "\n## All commands\n" + toctree([f"/{COMMANDS}/*"], ":glob:", ":maxdepth: 2")


def name_sections(app: Sphinx, tree: nodes.document) -> None:
    """Give each section the anchor that GitHub gives its heading."""
    used: set[str] = set()
    for section in tree.findall(nodes.section):
        slug = re.sub(r"[^\w\- ]", "", section[0].astext().lower()).replace(" ", "-")
        anchor = slug
        repetition = 0
        while anchor in used:
            repetition += 1
            anchor = f"{slug}-{repetition}"
        used.add(anchor)
        section["ids"] = [anchor]


def resolve_links(app: Sphinx, tree: nodes.document) -> None:
    """Lead each relative link to a page of the site, or else to the file in the repository."""
    page = app.env.docname
    for link in tree.findall(nodes.reference):
        target = link.get("refuri", "")
        file, separator, fragment = target.partition("#")
        if not file or ":" in file:
            continue
        path = resolve(page, file)
        linked = HOME if path == "README.md" else path.removesuffix(".md")
        if linked in app.env.found_docs:
            link["refuri"] = app.builder.get_relative_uri(page, linked) + separator + fragment
        else:
            link["refuri"] = REPOSITORY + path + separator + fragment


def setup(app: Sphinx) -> None:
    """Connect the extension to Sphinx."""
    app.add_lexer("csv", TextLexer)
    app.connect("config-inited", choose_pages)
    app.connect("source-read", add_navigation)
    app.connect("doctree-read", name_sections, priority=100)  # before Sphinx collects the table of contents
    app.connect("doctree-read", resolve_links)
