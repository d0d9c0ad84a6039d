"""Hooks for MkDocs, so that pages written for the repository's viewer read the same on the site."""

import json
import os
import posixpath
import re
from pathlib import Path

from pymdownx.slugs import slugify

LINK = re.compile(r"\[([^\[\]]+)\]\((\.\./[^)\s]+)\)")
LIST_ITEM = re.compile(r"(?:-|\d+\.) ")
NAME_CELL = re.compile(r"<tr>\n<td><code>[\w./-]{25,}")
NESTED_FIELD = re.compile(r"\w\.([a-z]+[A-Z]\w*)")

# The site shows each chart's README in place of a page that links to it.
CHART_PAGES = {
    "charts/openstack-cloud-controller-manager/README.md": "docs/reference/ccm-chart.md",
    "charts/openstack-cinder-csi/README.md": "docs/reference/csi-chart.md",
}
# These pages are not on the site, so links to them lead to the repository.
FOR_CONTRIBUTORS = ("docs/adr/", "docs/developing/")


def on_config(config):
    """Gives headings the anchors that they have in the repository, to which programs and alerts link."""
    config["mdx_configs"]["toc"]["slugify"] = slugify(case="lower")


def on_files(files, **_):
    """Leaves the contributors' pages out of the site."""
    for file in list(files):
        if ("docs/" + file.src_uri).startswith(FOR_CONTRIBUTORS):
            files.remove(file)
    return files


def on_page_markdown(markdown, page, config, **_):
    shown_at = written_at = "docs/" + page.file.src_uri
    for readme, chart_page in CHART_PAGES.items():
        if chart_page == shown_at:
            written_at = readme
            markdown = (Path(config["docs_dir"]).parent / readme).read_text(encoding="utf-8")
    return indent_lists(LINK.sub(lambda link: site_link(link, written_at, shown_at), markdown))


def on_page_content(html, page, **_):
    """Omits the prefixes of annotations from the sidebar, which is too narrow for them."""
    if page.file.src_uri == "reference/annotations.md":
        for title in page.toc:
            for group in title.children:
                for annotation in group.children:
                    annotation.title = annotation.title.rpartition("/")[2]
    return html


def on_post_page(html, **_):
    """Lets long names in tables wrap after dots and underscores. The search has already indexed them whole."""
    return NAME_CELL.sub(lambda cell: re.sub(r"([._])", r"\1<wbr>", cell[0]), html)


def on_post_build(config):
    """Keeps the events from displacing the guides in search results."""
    file = Path(config["site_dir"], "search", "search_index.json")
    index = json.loads(file.read_text(encoding="utf-8"))
    for entry in index["docs"]:
        if entry["location"].startswith("reference/events.html#"):  # a title of one word would outrank all others
            entry["title"] += " (event reference: meaning and recommended action)"
        # The search does not split at dots, so loadBalancerIP would not find spec.loadBalancerIP.
        entry["text"] = " ".join([entry["text"], *sorted(set(NESTED_FIELD.findall(entry["text"])))])
    file.write_text(json.dumps(index), encoding="utf-8")


def site_link(link, written_at, shown_at):
    """Points a link at its page on the site, or else at SOURCE_URL. Without that, the text names the file."""
    text, path = link[1], posixpath.normpath(posixpath.join(posixpath.dirname(written_at), link[2]))
    for readme, chart_page in CHART_PAGES.items():
        path = path.replace(readme, chart_page)
    if path.startswith("docs/") and not path.startswith(FOR_CONTRIBUTORS):
        return f"[{text}]({posixpath.relpath(path, posixpath.dirname(shown_at))})"
    if source := os.environ.get("SOURCE_URL"):
        return f"[{text}]({source}/{path})"
    path = path.partition("#")[0]
    return f"`{path}`" if text == path else f"{text} (`{path}`)"


def indent_lists(markdown):
    """Indents the content of list items by four spaces. Python-Markdown ends a list at less."""
    lines, missing, in_code = [], 0, False
    for line in markdown.split("\n"):
        if line.startswith("```"):
            in_code = not in_code
        if line.startswith(" "):
            line = " " * missing + line
        elif line:
            item = None if in_code else LIST_ITEM.match(line)
            missing = 4 - item.end() if item else 0
        lines.append(line)
    return "\n".join(lines)
