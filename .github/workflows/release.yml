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

  # This job runs Maven's plugins and test code, so it may neither sign nor publish.
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # The manual promises the same checksums to whoever rebuilds on Debian 12. A release takes nothing from a cache.
    container: golang:1.27-bookworm
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Compare the tag with the number in the programs
        shell: bash
        run: |
          number=$(tools/dist/version.sh)
          if [[ $GITHUB_REF_NAME != "v$number" || $number == *-dev ]]; then
            echo "The tag is $GITHUB_REF_NAME, and the programs say $number. See 'Make a release' in CONTRIBUTING.md." >&2
            exit 1
          fi
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends maven unzip zip
      - run: make dist KAFKA=1
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist
          path: dist/
          if-no-files-found: error

  publish:
    needs: [ci, vulnerabilities, build]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: write # This creates the release.
      packages: write # This pushes the image and the chart.
      id-token: write # This gets the certificate that signs the attestations.
      attestations: write # This stores them.
    env:
      REGISTRY: ghcr.io
    defaults:
      run:
        shell: bash # Only a named shell fails a pipe whose first command fails.
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - name: Log in to the registry
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          echo "REPOSITORY=$REGISTRY/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
      - run: docker buildx create --use # Docker's default builder may not keep an image of several platforms.
      - name: Push the image without a tag
        id: image
        run: |
          docker buildx build --platform linux/amd64,linux/arm64 --metadata-file "$RUNNER_TEMP/image.json" \
            --output "type=image,name=$REPOSITORY,push=true,push-by-digest=true" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" .
          digest=$(jq -er '."containerimage.digest"' "$RUNNER_TEMP/image.json")
          echo "digest=$digest" >>"$GITHUB_OUTPUT"
          echo "IMAGE=$REPOSITORY:${GITHUB_REF_NAME#v}@$digest" >>"$GITHUB_ENV"
      - name: Package the chart, which names that image
        run: |
          tools/dist/chart.sh "$IMAGE" dist
          cd dist
          sha256sum "dsv-${GITHUB_REF_NAME#v}.tgz" >>SHA256SUMS
          sha256sum --check SHA256SUMS
      - name: Attest the archives, the packages, the chart's file and their checksums
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-path: dist/*
      - name: Attest the image
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-name: ${{ env.REPOSITORY }}
          subject-digest: ${{ steps.image.outputs.digest }}
          push-to-registry: true
          create-storage-record: false # That would take one more permission.
      - name: Tag the image
        run: docker buildx imagetools create --tag "${IMAGE%@*}" "$REPOSITORY@${IMAGE#*@}"
      # Helm tells the digest of a chart only once it has pushed it, so this attestation alone follows the publication.
      - name: Publish the chart
        id: chart
        run: |
          helm push "dist/dsv-${GITHUB_REF_NAME#v}.tgz" "oci://$REPOSITORY/charts" 2>&1 | tee "$RUNNER_TEMP/chart.log"
          digest=$(grep -oP '^Digest: \Ksha256:[0-9a-f]{64}$' "$RUNNER_TEMP/chart.log")
          echo "digest=$digest" >>"$GITHUB_OUTPUT"
      - name: Attest the chart in the registry
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-name: ${{ env.REPOSITORY }}/charts/dsv
          subject-digest: ${{ steps.chart.outputs.digest }}
          push-to-registry: true
          create-storage-record: false
      - name: Publish the files
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          pages=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --title "DSV ${GITHUB_REF_NAME#v}" \
            --notes "[The changelog]($pages/CHANGELOG.md) says what is new, and how to upgrade.
          The image is \`$IMAGE\`. The Helm chart is among the files, and at \`oci://$REPOSITORY/charts/dsv\`.
          [Verify what you download]($pages/docs/install/requirements.md#verify-a-download)."
