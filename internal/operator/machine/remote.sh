# The functions that dsvctl calls as root on another machine. They need only Debian's base system, because the machine
# may have another version of DSV, or none. A line that calls one of them follows this text, and standard input has its data.
set -eu
export LC_ALL=C
umask 022
uploads=/var/cache/dsv-install
claim=/run/dsv-install.claim

fail() {
	echo "$*" >&2
	exit 1
}

# The functions describe_* print one fact on each line, which survey.go reads.
describe_machine() {
	[ -d /run/systemd/system ] || fail "systemd does not run there"
	echo
	echo "clock $(date +%s.%N)"
	cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | while read -r _ address _ state _; do
		[ "$state" != 0A ] || echo "port ${address#*:}"
	done
	command -v dpkg >/dev/null || return 0
	echo "architecture $(dpkg --print-architecture)"
	dpkg-query --show --showformat 'package ${Package} ${db:Status-Status} ${Version}\n' dsv dsv-kafka 2>/dev/null || true
}

# describe_backup_job FILE takes the job's settings.
describe_backup_job() { [ ! -f "$1" ] || echo "backups $(sha256sum <"$1" | cut -c 1-64)"; }

# describe_service ROLE FOLDER UNIT [PATH...] takes further paths from which the process loads its code.
describe_service() {
	role=$1
	folder=$2
	unit=$3
	shift 3
	echo "role $role"
	systemctl show --property ActiveState,UnitFileState,InvocationID "$unit" | sed 's/=/ /'
	started=$(systemctl show --timestamp=us+utc --value --property ExecMainStartTimestamp "$unit")
	case $started in *UTC) echo "started $(date --date "$started" +%s.%N)" ;; esac
	program=$(systemctl show --value --property ExecStart "$unit" | sed -n '1s/^{ path=\([^ ]*\) .*/\1/p')
	echo "program $program"
	stat --dereference --format 'changed %.9Z program' "$program" "$@" 2>/dev/null || true
	stat --format 'changed %.9Z unit' "/etc/systemd/system/$unit.d"/*.conf 2>/dev/null || true
	for file in "$folder"/*; do
		[ -f "$file" ] && [ ! -L "$file" ] || continue
		name=${file##*/}
		case $name in
		*.old) echo "changed $(stat --format %.9Z "$file") ${name%.old}" ;;
		ca.crt | tls.crt) echo "text $(base64 --wrap 0 "$file") $name" ;;
		esac
		echo "sum $(sha256sum <"$file" | cut -c 1-64) $name"
	done
}

# read_folder FOLDER NAME... prints an archive of those of the files that exist, on one line. It follows no link among them.
read_folder() {
	folder=$1
	shift
	echo "folder $(tar -C "$folder" --ignore-failed-read --hard-dereference --exclude './*/*' -cf - "$@" 2>/dev/null | base64 --wrap 0)"
}

# upload NAME SHA256 stores a package.
upload() {
	mkdir -p $uploads
	cat >$uploads/partial
	[ "$(sha256sum <$uploads/partial | cut -c 1-64)" = "$2" ] || fail "the package $1 has not arrived whole"
	mv $uploads/partial "$uploads/$1.deb" # The apt of a run that was killed may still read the earlier file.
}

remove_uploads() { rm -rf $uploads; }

# unpack_trial uploaded|installed puts the bundle into $trial, and those programs into $programs. The bundle has
# private keys, so it stays in memory, and goes when the script ends.
unpack_trial() {
	programs=/usr/bin
	if [ "$1" = uploaded ]; then
		dpkg-deb --extract $uploads/dsv.deb $uploads/unpacked
		programs=$uploads/unpacked/usr/bin
	fi
	[ -x $programs/dsvnode ] || programs=/usr/local/bin
	trial=$(mktemp -d -p /run)
	trap 'rm -rf "$trial"' EXIT
	trap 'exit 1' HUP INT PIPE TERM
	tar -x -C "$trial"
}

# try_new_node uploaded|installed DATA_DIR prints the doctor's report on a node that is not installed yet.
try_new_node() {
	unpack_trial "$1"
	DSV_DATA_DIR=$2 $programs/dsvctl doctor --config "$trial/node/dsv.yaml" -o json
}

# try_settings uploaded|installed [FILE] fails if the node would refuse that file, or else the one in the bundle.
try_settings() {
	unpack_trial "$1"
	$programs/dsvnode serve --config "${2:-$trial/node/dsv.yaml}" --check >/dev/null
}

# install_packages NAME... installs uploaded packages. Its output goes to a file, so that a lost connection does not
# interrupt dpkg. needrestart is held back, because it would restart the processes without any check.
install_packages() {
	export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
	cd $uploads
	files=$(printf './%s.deb ' "$@")
	install="apt-get install -y -q -o DPkg::Lock::Timeout=120 -o DPkg::Options::=--force-confold --reinstall --allow-downgrades --no-remove --no-install-recommends $files"
	# A new machine may lack apt's lists, and an earlier run may have lost its power.
	{ $install || { dpkg --configure -a; apt-get update -q; $install; }; } >log 2>&1 </dev/null || fail "$(tail -n 8 log)"
}

# claim OWNER SECONDS prints "claimed" if another owner has claimed this machine within that time.
claim() {
	exec 9>>$claim
	flock 9
	age=$(($(date +%s) - $(stat --format %Y $claim)))
	if [ -s $claim ] && [ "$(cat $claim)" != "$1" ] && [ "${age#-}" -lt "$2" ]; then
		echo claimed
	else
		echo "$1" >$claim
	fi
}

# release OWNER
release() {
	exec 9>>$claim
	flock 9
	[ "$(cat $claim)" != "$1" ] || : >$claim
}

# last_log_lines UNIT
last_log_lines() { journalctl --quiet --no-pager --output cat --lines 8 --unit "$1"; }
