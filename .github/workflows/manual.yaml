# Publishes the manual's site on GitHub Pages when it is started by hand; see CONTRIBUTING.md#the-manual.
name: manual

on:
  workflow_dispatch:

permissions:
  contents: read

concurrency: pages

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container: golang:1.27-bookworm # the same Sphinx as in the gate
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Let git use a clone that the runner's user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install Sphinx
        run: |
          apt-get update -q
          apt-get install -q -y --no-install-recommends python3-sphinx python3-myst-parser python3-sphinx-rtd-theme
      - name: Build the site and check its links
        run: make docs
      - uses: actions/upload-pages-artifact@v4
        with:
          path: bin/site

  publish:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v4
