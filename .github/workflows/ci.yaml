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
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          # The upgrade tests run the sources of earlier releases.
          fetch-depth: 0
          persist-credentials: false
      # As root, it installs the programs that tests need. `npm ci` brings the project's own Node.js.
      - run: sudo env "PATH=$PATH" .ci/run
