#!/usr/bin/env bash
# Backups on a real S3 service: the tests of internal/operator/backup, and the drill. VERSITYGW names the
# program; without it, it is built outside of this module, which takes minutes the first time.
set -euo pipefail
cd "$(dirname "$0")/../../.."

dir=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
if [ -z "${VERSITYGW:-}" ]; then
	GOFLAGS=$(third_party/badger.sh plain) GOBIN=$dir nice go install github.com/versity/versitygw/cmd/versitygw@v1.8.0
	VERSITYGW=$dir/versitygw
fi

port=${S3_PORT:-17439}
unset "${!AWS_@}" # no test may reach the user's own buckets
export AWS_EC2_METADATA_DISABLED=true
export DSV_TEST_S3=1 AWS_ENDPOINT_URL=http://127.0.0.1:$port AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=$RANDOM$RANDOM$RANDOM
mkdir -p "$dir/buckets/drill"
ROOT_ACCESS_KEY=$AWS_ACCESS_KEY_ID ROOT_SECRET_KEY=$AWS_SECRET_ACCESS_KEY "$VERSITYGW" --quiet --port "127.0.0.1:$port" posix "$dir/buckets" &
until (: <"/dev/tcp/127.0.0.1/$port") 2>/dev/null; do
	kill -0 $!
	sleep 0.1
done

go test -vet=off -count=1 -v ./internal/operator/backup
go run ./tests/faults/drill -s3 s3://drill backup
