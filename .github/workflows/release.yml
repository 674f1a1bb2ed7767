name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  vulnerabilities:
    uses: ./.github/workflows/vulnerabilities.yml

  publish:
    needs: [ci, vulnerabilities]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with the number in the programs
        run: |
          number=$(tools/dist/version.sh)
          if [[ $GITHUB_REF_NAME != "v$number" || $number == *-dev ]]; then
            echo "The tag is $GITHUB_REF_NAME, and the programs say $number. See 'Make a release' in CONTRIBUTING.md." >&2
            exit 1
          fi
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache: false # A release takes nothing that another run has compiled.
      - run: make dist KAFKA=1
      - name: Publish the archives, the packages and their checksums
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          changelog=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --title "DSV ${GITHUB_REF_NAME#v}" \
            --notes "[The changelog]($changelog) says what is new, and how to upgrade."
