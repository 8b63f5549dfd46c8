"""Sphinx's settings for the manual's site. build.sh prepares the sources."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent))

project = "Lacre"
language = "en"
extensions = ["myst_parser", "manual"]

myst_all_links_external = True  # manual.py resolves them as the repository's viewer does
smartquotes = False  # it would turn the "--" of a flag into a dash
highlight_language = "none"

html_theme = "sphinx_rtd_theme"
html_title = "Lacre"
html_static_path = ["static"]
html_css_files = ["manual.css"]
html_copy_source = False
html_show_copyright = False
html_use_index = False
html_show_search_summary = False  # a page in a local folder may not read other pages
