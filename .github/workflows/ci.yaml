name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The upgrade tests run the sources of the last release.
          fetch-depth: 0
          persist-credentials: false
      # As root, it installs the programs that tests need. `npm ci` brings the project's own Node.js.
      - run: sudo env "PATH=$PATH" .ci/run
