#!/usr/bin/env bash
# Installs those of etcd, PostgreSQL and MariaDB that are missing, from Debian. It needs root for that, and starts nothing.
set -euo pipefail
unpacked=/opt/dsv-test-servers # package servers looks here too
PATH=$PATH:/usr/sbin:$unpacked/usr/bin

has() { type "$@" >/dev/null 2>&1; }
has_postgres() {
	compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || compgen -G "$unpacked/usr/lib/postgresql/*/bin/initdb" >/dev/null
}
apt_install() { DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends --no-upgrade "$@" >/dev/null; }
dependencies() { apt-cache depends "$1" | awk -v wanted="$2" '$1 == "Depends:" && $2 ~ wanted { print $2 }'; }

# unpack is for a package whose installation would start a server.
unpack() {
	install -d -m 755 "$unpacked"
	(cd "$unpacked" && apt-get -qq -o APT::Sandbox::User=root download "$1" && dpkg -x "$1"_*.deb . && rm "$1"_*.deb)
}

if has etcd mariadbd mariadb-install-db && has_postgres; then
	exit
fi
apt-get -qq update
has etcd || unpack etcd-server
has mariadbd mariadb-install-db || apt_install mariadb-server-core mariadb-client-core
if ! has_postgres; then
	server=$(dependencies postgresql '^postgresql-[0-9]')
	mapfile -t libraries < <(dependencies "$server" '^lib')
	apt_install tzdata "${libraries[@]}"
	unpack "$server"
fi
