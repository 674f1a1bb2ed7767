#!/bin/sh
# Installs HashiCorp's programs and Ansible into .build/vault-tools, and runs the scripts of this folder with them.
# Arguments go to go test. It needs Python 3.15 with pip, and micromamba.
set -eu
cd "$(dirname "$0")/../../.."
tools=$PWD/.build/vault-tools
. tests/kit/once.sh

once hashicorp micromamba create --quiet --yes --prefix "$tools/hashicorp" -c conda-forge \
	vault=2.0.1 terraform=1.15.5 terraform-provider-vault=5.9.0 nomad=1.11.3
once ansible python3 -m pip install --quiet --no-compile --target "$tools/ansible" \
	ansible==15.1.0 ansible-core==2.22.1 hvac==2.4.0

PATH=$tools/hashicorp/bin:$tools/ansible/bin:$PATH DSV_TEST_VAULT_TOOLS=$tools \
	go test -vet=off -count=1 -timeout 20m ./tests/interop/vaulttools "$@"
