#!/usr/bin/env bash
# Packs the library, installs it outside the checkout, and tests it there with the Express example.
# It needs `npm ci`, and the variables of a cluster in which it may write below demo.
set -euo pipefail
sdk=$(cd "$(dirname "$0")/.." && pwd)
app=$(mktemp -d)
trap 'rm -rf "$app"' EXIT
cd "$app"

npm pack --loglevel error "$sdk"
package=$(echo ./dsvault-*.tgz)
echo '{"type": "module"}' >package.json
npm install --silent --offline --no-audit --no-fund "$package"
ln -s "$sdk/node_modules/express" node_modules/express

# The declarations must serve a program that has no types of Node.js.
echo 'import { Client } from "dsvault";
export const text: string = (await new Client().environment("a", { keys: ["K"] })).K.reveal();' >typed.ts
"$sdk/node_modules/.bin/tsc" --noEmit --strict --module nodenext --skipDefaultLibCheck typed.ts

cp "$sdk"/examples/*.js "$sdk/test/installed.js" .
test "$(node first.js)" = "[secret] hunter2"
node --test installed.js
