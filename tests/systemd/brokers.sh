#!/usr/bin/env bash
# Usage: brokers.sh [STEP...]
#
# Types docs/install/README.md and then, under load, docs/operate/brokers.md. A workstation and five machines
# are containers with real systemd, SSH, apt and Kafka, on a network without a way out. It runs as root on Debian, and
# needs Maven. The steps are power_cut, and functions of workstation.sh. ROOTFS is as in run.sh.
set -Eeuo pipefail
cd "$(dirname "$0")/../.."
if [ -z "${DSV_TEST_OWN_MOUNTS:-}" ]; then
	DSV_TEST_OWN_MOUNTS=1 exec unshare --mount tests/systemd/brokers.sh "$@"
fi
. tests/kit/within.sh
. tests/systemd/containers.sh
steps=${*:-upgrade restart lose_disk power_cut lose_two_disks move_broker}
machines=(vault1 vault2 vault3 vault4 vault5)
previous_kafka=4.2.0
home=$work/workstation/root

# make_system makes what all containers share. The user admin logs in with a key, and has sudo.
make_system() {
	local system=$work/system
	unpack_system "$system" apt,default-jre-headless,openssh-server,sudo
	chroot "$system" sh -e <<-'EOF'
		useradd --create-home admin
		echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
		ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
		install -D -m 0644 /root/.ssh/id_ed25519.pub /home/admin/.ssh/authorized_keys
		printf 'User admin\nKexAlgorithms curve25519-sha256\n' >/root/.ssh/config
		echo "vault? $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/root/.ssh/known_hosts
		rm -f /etc/resolv.conf
		printf '127.0.0.1 localhost\n10.83.0.9 workstation\n' >/etc/hosts
		for i in 1 2 3 4 5; do echo "10.83.0.$i vault$i"; done >>/etc/hosts
	EOF
}

# The names of the network namespaces exist only among this script's own mounts, and end with it.
make_switch() {
	mkdir -p /run/netns
	mount -t tmpfs tmpfs /run/netns
	ip netns add switch
	ip -n switch link add name switch up type bridge
}

# add_machine NAME NUMBER
add_machine() {
	install -d "$work/$1"{,.upper,.work}
	mount -t overlay overlay -o "lowerdir=$work/system,upperdir=$work/$1.upper,workdir=$work/$1.work" "$work/$1"
	echo "$1" >"$work/$1/etc/hostname"
	ip netns add "$1"
	ip -n switch link add name "$1" up master switch type veth peer name eth0 netns "$1"
	ip -n "$1" address add "10.83.0.$2/24" dev eth0
	ip -n "$1" link set eth0 up
	ip -n "$1" link set lo up
}

boot() { power_on "$1" "--network-namespace-path=/run/netns/$1"; }

# make_packages makes dsv-kafka.deb from an older Kafka if the step upgrade is to replace it.
make_packages() {
	DPKG_DEB_COMPRESSOR_TYPE=none tools/dist/deb.sh "$work/deb" bin "$(dpkg --print-architecture)" "$home/dsv.deb"
	tools/dist/kafka/jars.sh "$work/jars"
	tools/dist/kafka/deb.sh "$work/jars" "$work"
	if [[ $steps == *upgrade* ]]; then
		mv "$work"/dsv-kafka_*.deb "$home/newer.deb"
		sed "/>kafka_2.13</{n;s/>.*</>$previous_kafka</}" tests/kafka/pom.xml >"$work/pom.xml"
		mvn -q -B -f "$work/pom.xml" dependency:copy-dependencies "-DoutputDirectory=$work/previous"
		tools/dist/kafka/deb.sh "$work/previous" "$work"
	fi
	mv "$work"/dsv-kafka_*.deb "$home/dsv-kafka.deb"
}

play() { inside workstation /root/workstation.sh "$1"; }

power_cut() {
	for name in "${machines[@]}"; do power_off "$name"; done
	for name in "${machines[@]}"; do boot "$name"; done
	play unseal
}

make_system
make_switch
add_machine workstation 9
for name in "${machines[@]}"; do add_machine "$name" "${name#vault}"; done
make_packages
go build -o "$home/load" ./tests/systemd/load
cp tests/systemd/workstation.sh tests/kit/within.sh docs/install/README.md docs/operate/brokers.md "$home"
for name in workstation "${machines[@]}"; do boot "$name"; done

for step in prepare install_cluster start_load $steps check_load; do
	echo "== $SECONDS s: $step"
	case $step in
	power_cut) power_cut ;;
	*) play "$step" ;;
	esac
done
echo "== all held"
