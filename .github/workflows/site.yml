# In the repository's settings, the source of Pages must be "GitHub Actions".
name: Publish the playground

# Pages accepts only a workflow that runs on main, so the tag to publish is an input.
on:
  workflow_dispatch:
    inputs:
      tag:
        description: The tag to publish, such as v1.3.0. Leave it empty to publish main.

permissions:
  contents: read
  pages: write
  id-token: write

concurrency: pages

jobs:
  publish:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@v7
        with:
          ref: ${{ inputs.tag }}
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27" # go.mod names the oldest patch release, which lacks later fixes.
          check-latest: true
      - run: make site
      - uses: actions/upload-pages-artifact@v5
        with:
          path: bin/site
      - id: deploy
        uses: actions/deploy-pages@v5
