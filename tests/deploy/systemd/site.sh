# The default installation, for brokers.sh and worst_days.sh, which source this from the root of the repository.
# A workstation and five machines are containers with real systemd, SSH, apt and Kafka, on a network without a way out.
# The variable script names the caller. It takes root on Debian, and Maven. ROOTFS is as in run.sh.
if [ -z "${DSV_TEST_OWN_MOUNTS:-}" ]; then
	DSV_TEST_OWN_MOUNTS=1 exec unshare --mount "$BASH" "$script" "$@"
fi
mount --make-rshared / # Otherwise each container would keep the disks of the others mounted.
. tests/kit/within.sh
. tests/deploy/systemd/containers.sh
machines=(vault1 vault2 vault3 vault4 vault5)
home=$work/workstation/root

# make_system makes what all containers share. The user admin logs in with a key, and has sudo. As in the manual,
# `ssh n1` is a login as root on the machine of the node n1.
make_system() {
	local system=$work/system
	unpack_system "$system" apt,default-jre-headless,libfaketime,openssh-server,sudo
	chroot "$system" sh -e <<-'EOF'
		useradd --create-home admin
		echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
		ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
		install -D -m 0644 /root/.ssh/id_ed25519.pub /home/admin/.ssh/authorized_keys
		cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
		for i in 1 2 3 4 5; do printf 'Host n%s\nHostName vault%s\nUser root\n' $i $i; done >/root/.ssh/config
		printf 'Host *\nUser admin\nKexAlgorithms curve25519-sha256\n' >>/root/.ssh/config
		echo "vault? $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/root/.ssh/known_hosts
		rm -f /etc/resolv.conf
		printf '127.0.0.1 localhost\n10.83.0.9 workstation\n' >/etc/hosts
		for i in 1 2 3 4 5; do echo "10.83.0.$i vault$i"; done >>/etc/hosts
		# Three JVMs share the processors, so they compile less.
		mkdir /etc/systemd/system/dsv-kafka.service.d
		printf '[Service]\nEnvironment=KAFKA_OPTS=-XX:TieredStopAtLevel=1\n' >/etc/systemd/system/dsv-kafka.service.d/test.conf
	EOF
}

# The names of the network namespaces exist only among this script's own mounts, and end with it.
make_switch() {
	mkdir -p /run/netns
	mount -t tmpfs tmpfs /run/netns
	ip netns add switch
	ip -n switch link add name switch up type bridge
}

# add_machine NAME NUMBER keeps what the machine writes in the folder $work/NAME.disk.
add_machine() {
	mount_root "$1"
	ip netns add "$1"
	ip -n switch link add name "$1" up master switch type veth peer name eth0 netns "$1"
	ip -n "$1" address add "10.83.0.$2/24" dev eth0
	ip -n "$1" link set eth0 up
	ip -n "$1" link set lo up
}

mount_root() {
	install -d "$work/$1"{,.disk/upper,.disk/work}
	mount -t overlay overlay -o "lowerdir=$work/system,upperdir=$work/$1.disk/upper,workdir=$work/$1.disk/work" "$work/$1"
	echo "$1" >"$work/$1/etc/hostname"
}

# boot NAME also mounts the shares for the backups: one on each machine, and all on the workstation.
boot() {
	local share shares=()
	for share in vault1:site-a vault2:site-b vault3:site-c vault4:site-d vault5:site-e; do
		mkdir -p "$work/${share#*:}"
		case $1 in
		"${share%:*}") shares+=("--bind=$work/${share#*:}:/mnt/${share#*:}") ;;
		workstation) shares+=("--bind=$work/${share#*:}:/media/${share#*:}") ;;
		esac
	done
	power_on "$1" "--network-namespace-path=/run/netns/$1" "${shares[@]}"
}

# make_workstation STEPS... gives it the two packages, the manual, the programs of the tests, and the files with the steps.
make_workstation() {
	add_machine workstation 9
	DPKG_DEB_COMPRESSOR_TYPE=none tools/dist/deb.sh "$work/deb" bin "$(dpkg --print-architecture)" "$home/dsv.deb"
	tools/dist/kafka/jars.sh "$work/jars"
	tools/dist/kafka/deb.sh "$work/jars" "$work"
	mv "$work"/dsv-kafka_*.deb "$home/dsv-kafka.deb"
	go build -o "$home/" ./tests/deploy/systemd/{leader,load,meddle,requests}
	cp -r tests/deploy/systemd/workstation.sh tests/kit/within.sh docs "$home"
	cat "$@" >"$home/steps.sh"
}

# add_previous_release [NAME] gives the workstation the two packages of a release, or of the newest, in the folder previous.
add_previous_release() {
	local source=$PWD/.build/releases/packaged commit
	commit=$(grep -o "Name: \"${1:-.*}\", Level: .* commit: \"[0-9a-f]*" tests/compat/release/release.go | tail -n 1 | cut -d '"' -f 4)
	[ -d "$source" ] || git clone --quiet --shared --no-checkout . "$source"
	git -C "$source" checkout --quiet "$commit"
	mkdir "$home/previous"
	(
		cd "$source"
		env -u GOFLAGS -u MAKEFLAGS make -s build
		DPKG_DEB_COMPRESSOR_TYPE=gzip DPKG_DEB_COMPRESSOR_LEVEL=1 tools/dist/deb.sh "$work/previous-deb" bin "$(dpkg --print-architecture)" "$home/previous/dsv.deb"
		tools/dist/kafka/jars.sh "$work/previous-jars"
		tools/dist/kafka/deb.sh "$work/previous-jars" "$home/previous"
	)
	mv "$home"/previous/dsv-kafka_*.deb "$home/previous/dsv-kafka.deb"
}

# play STEP [ARGUMENT...] calls a function of the steps on the workstation.
play() {
	echo "== $SECONDS s: $*"
	inside workstation /root/workstation.sh "$@"
}
