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
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
        with:
          go-version: "1.27"
          check-latest: true # Releases are built with the newest patch of Go.
      - run: make vulncheck
