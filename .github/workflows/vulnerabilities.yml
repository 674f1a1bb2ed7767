name: Vulnerabilities

on:
  schedule:
    - cron: "17 5 * * 1" # New reports also concern code that has not changed.
  pull_request:
    paths: [go.mod, go.sum, dsv.openvex.json, tools/toolchain.sh, tools/vulncheck.sh]
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true # Releases are built with the newest patch of Go.
      - run: make vulncheck
