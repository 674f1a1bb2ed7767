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
      packages: write
    env:
      REGISTRY: ghcr.io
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
      - name: Log in to the registry
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          echo "REPOSITORY=$REGISTRY/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
      - run: docker buildx create --use # Docker's default builder may not keep an image of several platforms.
      - name: Publish the image
        run: |
          tag=$REPOSITORY:${GITHUB_REF_NAME#v}
          docker buildx build --push --platform linux/amd64,linux/arm64 --tag "$tag" --metadata-file "$RUNNER_TEMP/image.json" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" .
          digest=$(jq -er '."containerimage.digest"' "$RUNNER_TEMP/image.json")
          echo "IMAGE=$tag@$digest" >>"$GITHUB_ENV"
      - name: Publish the chart, which names that image
        run: |
          tools/dist/chart.sh "$IMAGE" dist
          cd dist
          chart=dsv-${GITHUB_REF_NAME#v}.tgz
          sha256sum "$chart" >>SHA256SUMS
          helm push "$chart" "oci://$REPOSITORY/charts"
      - name: Publish the archives, the packages, the chart's file and their checksums
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          changelog=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --title "DSV ${GITHUB_REF_NAME#v}" \
            --notes "[The changelog]($changelog) says what is new, and how to upgrade.
          The image is \`$IMAGE\`. The Helm chart is among the files, and at \`oci://$REPOSITORY/charts/dsv\`."
