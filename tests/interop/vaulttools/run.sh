#!/bin/sh
# Installs HashiCorp's programs and Ansible into .build/vault-tools, and runs the scripts of this folder with them.
# Arguments go to go test. It needs Python 3.15 with pip, and micromamba.
set -eu
cd "$(dirname "$0")/../../.."
tools=$PWD/.build/vault-tools
. tests/kit/once.sh

once hashicorp micromamba create --quiet --yes --prefix "$tools/hashicorp" -c conda-forge \
	$(tests/kit/pinned.sh conda vault terraform terraform-provider-vault nomad)
once ansible python3 -m pip install --quiet --no-compile --target "$tools/ansible" \
	$(tests/kit/pinned.sh pip ansible ansible-core hvac)

PATH=$tools/hashicorp/bin:$tools/ansible/bin:$PATH DSV_TEST_VAULT_TOOLS=$tools \
	go test -vet=off -count=1 -timeout 20m ./tests/interop/vaulttools "$@"
