#!/usr/bin/env bash
# Usage: brokers.sh [STEP...]
#
# Types docs/install/README.md and then, under load, docs/operate/brokers.md, on the machines of site.sh.
# The steps are functions of brokers_steps.sh.
set -Eeuo pipefail
cd "$(dirname "$0")/../../.."
script=tests/deploy/systemd/brokers.sh
. tests/deploy/systemd/site.sh
steps=${*:-upgrade restart lose_disk lose_two_disks move_broker}
previous_kafka=4.3.1

# make_previous_package makes dsv-kafka.deb from an older Kafka, which the step upgrade replaces.
make_previous_package() {
	mv "$home/dsv-kafka.deb" "$home/newer.deb"
	sed "/>kafka_2.13</{n;s/>.*</>$previous_kafka</}" tests/kit/kafka/pom.xml >"$work/pom.xml"
	mvn -q -B -f "$work/pom.xml" dependency:copy-dependencies "-DoutputDirectory=$work/previous"
	tools/dist/kafka/deb.sh "$work/previous" "$work"
	mv "$work"/dsv-kafka_*.deb "$home/dsv-kafka.deb"
}

make_system
make_switch
make_workstation tests/deploy/systemd/brokers_steps.sh
[[ $steps != *upgrade* ]] || make_previous_package
for name in "${machines[@]}"; do add_machine "$name" "${name#vault}"; done
for name in workstation "${machines[@]}"; do boot "$name"; done

for step in install_cluster start_load $steps stop_load check_loads; do
	play "$step"
done
echo "== all held"
