#!/usr/bin/env bash
# Runs all checks of the library. It needs openssl, and a cluster as install.sh does.
set -euo pipefail
cd "$(dirname "$0")/.."

npm ci --no-audit --no-fund
npm run check
test/install.sh
