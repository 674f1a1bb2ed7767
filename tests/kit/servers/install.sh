#!/usr/bin/env bash
# Installs those of the named servers that are missing: etcd, postgres (with PgBouncer) and mariadb from Debian, which are the default,
# and mysql, mysql8, redis and valkey from conda-forge, with micromamba. It needs root for that, and starts nothing.
set -euo pipefail
kit=$(dirname "$0")/..
unpacked=/opt/dsv-test-servers # package servers looks here too
PATH=$PATH:/usr/sbin:$unpacked/usr/bin:$unpacked/usr/sbin

has() { type "$@" >/dev/null 2>&1; }
has_postgres() {
	compgen -G "/usr/lib/postgresql/*/bin/$1" >/dev/null || compgen -G "$unpacked/usr/lib/postgresql/*/bin/$1" >/dev/null
}
apt_install() { DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends --no-upgrade "$@" >/dev/null; }
dependencies() { apt-cache depends "$1" | awk -v wanted="$2" '$1 == "Depends:" && $2 ~ wanted { print $2 }'; }

# unpack is for a package whose installation would start a server.
unpack() {
	install -d -m 755 "$unpacked"
	(cd "$unpacked" && apt-get -qq -o APT::Sandbox::User=root download "$1" && dpkg -x "$1"_*.deb . && rm "$1"_*.deb)
}

is_installed() {
	case $1 in
	etcd) has etcd ;;
	postgres) has_postgres initdb && has_postgres psql && has pgbouncer ;;
	mariadb) has mariadbd mariadb-install-db && test -d "$unpacked/usr/lib/mysql/plugin" ;;
	mysql | mysql8 | redis | valkey) test -d "$unpacked/$1-server/bin" ;;
	*)
		echo "$0: there is no server $1" >&2
		exit 2
		;;
	esac
}

updated=
update() {
	[ -n "$updated" ] || apt-get -qq update
	updated=1
}

install_postgres() {
	local server package libraries
	server=$(dependencies postgresql '^postgresql-[0-9]')
	for package in "$server" "${server/-/-client-}" pgbouncer; do
		mapfile -t libraries < <(dependencies "$package" '^lib')
		apt_install tzdata "${libraries[@]}"
		unpack "$package"
	done
}

(($# > 0)) || set -- etcd postgres mariadb
for name; do
	is_installed "$name" && continue
	case $name in
	etcd) update; unpack etcd-server ;;
	postgres) update; install_postgres ;;
	mariadb) update; apt_install mariadb-server-core mariadb-client-core; unpack mariadb-server ;; # for its plugins
	mysql8) (umask 022 && micromamba create -qy -p "$unpacked/$name-server" -c conda-forge "$("$kit/pinned.sh" conda mysql-server=8)") ;;
	*) (umask 022 && micromamba create -qy -p "$unpacked/$name-server" -c conda-forge "$("$kit/pinned.sh" conda "$name-server")") ;;
	esac
done
