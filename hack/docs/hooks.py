"""Hooks for MkDocs, so that pages written for the repository's viewer read the same on the site."""

import os
import posixpath
import re

from pymdownx.slugs import slugify

LINK = re.compile(r"\[([^\[\]]+)\]\((\.\./[^)\s]+)\)")
LIST_ITEM = re.compile(r"(?:-|\d+\.) ")


def on_config(config):
    """Gives headings the anchors that they have in the repository, to which programs and alerts link."""
    config["mdx_configs"]["toc"]["slugify"] = slugify(case="lower")


def on_page_markdown(markdown, page, **_):
    folder = posixpath.dirname("docs/" + page.file.src_uri)
    return indent_lists(LINK.sub(lambda link: leave_manual(link, folder), markdown))


def leave_manual(link, folder):
    """Points a link to a file outside of docs at SOURCE_URL. Without that, the text names the file."""
    text, path = link[1], posixpath.normpath(posixpath.join(folder, link[2]))
    if path.startswith("docs/"):
        return link[0]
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
