#!/usr/bin/env bash
# Checks the resources of docs/install/strimzi.md against Strimzi's CRDs, in a real API server, as root on Debian with JDK 25.
# Strimzi's own generator makes the CRDs from its jars on Maven Central. Its operator does not run.
set -euo pipefail
. "$(dirname "$0")/lib.sh"
install_tools

model=io.strimzi.api.kafka.model
mvn -q -B -f "$repo/tests/deploy/kubernetes/strimzi.pom.xml" \
	org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies "-DoutputDirectory=$work/jars"
java -cp 'jars/*' io.strimzi.crdgenerator.CrdGenerator --target-kube 1.16+ --crd-api-version v1 --api-versions v1 --storage-version v1 \
	--yaml $model.kafka.Kafka=crds/kafka.yaml $model.nodepool.KafkaNodePool=crds/pool.yaml $model.user.KafkaUser=crds/user.yaml

power_on
kubectl create namespace kafka
kubectl create -f crds
within 60 kubectl wait --for=condition=Established -f crds
validate() { kubectl -n kafka create --dry-run=server --validate=strict -f - 2>&1; }

step "the resources pass the schemas"
page kafka.yaml >kafka.yaml
within 30 eval 'validate <kafka.yaml'
[ "$(validate <kafka.yaml | grep -c ' created ')" = 3 ]
step "a wrong field or value does not"
{ sed s/validityDays/validDays/ kafka.yaml | validate || true; } | grep 'unknown field "spec.clusterCa.validDays"'
{ sed s/DescribeConfigs/DescribeConfig/ kafka.yaml | validate || true; } | grep 'Unsupported value: "DescribeConfig"'

# The schemas allow any option, and the operator drops the forbidden ones with a mere warning.
step "Strimzi forbids none of the brokers' options"
constant() { javap -constants -cp 'jars/*' $model.kafka.KafkaClusterSpec | sed -n "s/.* $1 = \"\(.*\)\";/\1/p" | tr -d ' ' | tr , '\n' | grep .; }
constant FORBIDDEN_PREFIXES | sed 's/[.]/[.]/g; s/^/^/' >prefixes
constant FORBIDDEN_PREFIX_EXCEPTIONS >exceptions
forbidden() { grep -f prefixes | grep -vxFf exceptions || true; }
kubectl -n kafka create -f kafka.yaml
kubectl -n kafka get kafka log -o 'go-template={{range $option, $_ := .spec.kafka.config}}{{println $option}}{{end}}' >options
grep -x broker.session.timeout.ms options
[ "$(echo broker.id | forbidden)" = broker.id ]
if forbidden <options | grep .; then
	echo "Strimzi ignores these options."
	exit 1
fi
step "all held"
