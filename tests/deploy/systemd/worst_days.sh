#!/usr/bin/env bash
# Usage: worst_days.sh [DAY...]
#
# The default installation of site.sh lives through its worst days, under load and with the commands of the manual.
# The days are functions of this file and of half_broken.sh, and the files *_steps.sh have
# what the operator does on them.
# If the first day is the upgrade, the cluster begins with the release before. The rollback needs that, and ends
# by raising the format level. With the day stopped_upgrade, which must be the only one, it begins with release 0.5.
#
# Each machine writes to an ext4 of its own on a loop device, which a power cut shuts down. So it loses what it has
# not synced.
set -Eeuo pipefail
cd "$(dirname "$0")/../../.."
script=tests/deploy/systemd/worst_days.sh
. tests/deploy/systemd/site.sh
. tests/deploy/systemd/half_broken.sh
days=${*:-upgrade rollback retention restarts renewal expiry power_cuts lost_place node_disk broker_disk kafka_changed log_lost clock_jump snapshots everything_lost two_copies lost_directory}
if [[ $days == *rollback* && $days != upgrade* ]]; then
	echo "$script: a new cluster has a format level from which it cannot roll back: begin with the day upgrade" >&2
	exit 2
fi

new_disk() {
	rm -f "$work/$1.img"
	truncate -s 16G "$work/$1.img"
	mkfs.ext4 -q "$work/$1.img"
	mount_disk "$1"
}

mount_disk() {
	mkdir -p "$work/$1.disk"
	mount -o loop "$work/$1.img" "$work/$1.disk"
}

# cut_power NAME... stops the machines at one moment, and leaves their disks unmounted.
cut_power() {
	local name inits=()
	for name; do mountpoint -q "$work/$name.disk"; done # Otherwise the shutdown would hit the file system of this machine.
	for name; do inits+=("$(init_pid "$name")"); done
	kill -KILL "${inits[@]}"
	for name; do xfs_io -x -c shutdown "$work/$name.disk"; done
	for name; do
		power_off "$name"
		umount "$work/$name" "$work/$name.disk"
	done
}

restore_power() {
	local name
	for name; do
		mount_disk "$name"
		mount_root "$name"
		boot "$name"
	done
}

# power_cut OFF [BEHIND] leaves the machine OFF without power until the others serve. The broker of BEHIND dies first.
power_cut() {
	local others=()
	for name in "${machines[@]}"; do
		[ "$name" = "$1" ] || others+=("$name")
	done
	[ -z "${2-}" ] || play leave_behind "$2"
	cut_power "${machines[@]}"
	restore_power "${others[@]}"
	play recover_without "$@"
	restore_power "$1"
	play welcome_back
}

retention() { play delete_old_backups; }
restarts() { play change_settings; }
renewal() { play renew; }
expiry() { play let_certificates_expire; }

upgrade() {
	play start_own_backup_job
	play upgrade
	play add_backups
}

stopped_upgrade() { play upgrade_while_stopped; }

rollback() {
	play survive_bad_package
	cut_power vault3
	play roll_back_without vault3
	restore_power vault3
	play welcome_back
	play roll_back
}

# A broker that is behind makes sure that Kafka waits for the missing one. Otherwise that depends on chance.
power_cuts() {
	power_cut vault3 vault1
	power_cut vault2
	power_cut vault1 vault3
}

# cut_for_election leaves vault3 off, and vault1 with a broker that is behind. The watchdog of vault2, which has all
# records, is held back until release_watchdog.
cut_for_election() {
	play leave_behind vault1
	play hold_watchdog vault2
	cut_power "${machines[@]}"
	restore_power vault1 vault2 vault4 vault5
}

# The chosen broker dies when the other has stood aside, and Kafka is asked for the unclean election all the same.
broken_election() {
	cut_for_election
	play await_watchdog vault1 'stands aside'
	cut_power vault2
	play elect_blindly vault1
	restore_power vault2
	play release_watchdog vault2
	play recover_without vault3 vault1
	restore_power vault3
	play welcome_back
}

# With a disk that counts as newly formatted, the election is left to the operator.
manual_election() {
	cut_for_election
	play elect_by_hand vault2
	restore_power vault3
	play welcome_back
}

# A set is still made while one place is lost and another machine is off. vault5 gets a new, empty share when it boots.
# The restore without a place is part of everything_lost.
lost_place() {
	play replace_damaged_backup
	play lose_share
	cut_power vault2
	play back_up vault1 vault3 vault4
	restore_power vault2
	play welcome_back
	cut_power vault5
	restore_power vault5
	play welcome_back
	play await_good_backup site-e
}

node_disk() { play replace_node_disk; }
broker_disk() { play replace_broker_disk; }
kafka_changed() { play repair_kafka; }
log_lost() { play rebuild_log; }
clock_jump() { play correct_clock_jump; }

# The machines with all brokers and k nodes go back to snapshots. The newer disk of one is found again.
snapshots() {
	local name reverted=(vault1 vault2 vault3)
	for name in "${reverted[@]}"; do fsfreeze --freeze "$work/$name.disk"; done
	for name in "${reverted[@]}"; do cp --sparse=always "$work/$name.img" "$work/$name.snapshot"; done
	for name in "${reverted[@]}"; do fsfreeze --unfreeze "$work/$name.disk"; done
	play write_and_revoke
	cut_power "${reverted[@]}"
	mount_disk vault3
	cp -a "$work/vault3.disk/upper/var/lib/dsv" "$work/newer"
	umount "$work/vault3.disk"
	for name in "${reverted[@]}"; do mv "$work/$name.snapshot" "$work/$name.img"; done
	restore_power "${reverted[@]}"
	cp -a "$work/newer" "$work/vault3/var/lib/dsv.newer"
	play keep_newest_records
	play check_loads
	play start_load
}

# The loads so far end before the last backups, so the restore must bring back all of them. Another writes until the
# disaster. The last set is made while vault2 is off, and the place of n5 is lost with the machines.
# The power fails again while the restore waits for the custodians, and once more while it writes the log.
everything_lost() {
	play stop_load
	play check_loads
	play start_load
	play back_up "${machines[@]}"
	play make_token_to_keep
	cut_power vault2
	play back_up vault1 vault3 vault4
	cut_power vault1 vault3 vault4 vault5
	play abandon_load
	find "$work/site-e" -mindepth 1 -delete
	for name in "${machines[@]}"; do
		new_disk "$name"
		umount "$work/$name.disk"
	done
	restore_power "${machines[@]}"
	play begin_restore
	cut_power "${machines[@]}"
	restore_power "${machines[@]}"
	play interrupt_rebuild
	cut_power "${machines[@]}"
	restore_power "${machines[@]}"
	play end_restore
	play check_loads
	play start_load
	power_cut vault2 vault1
}

# These two days change the authority, which the custodians' key files then lack. So no power cut may follow them.
two_copies() {
	play use_fresh_directory
	play use_two_copies
}

lost_directory() { play lose_directory; }

make_system
make_switch
make_workstation tests/deploy/systemd/{dead_machine,half_broken,routine,worst_days,backups,directory}_steps.sh
case $days in
stopped_upgrade) add_previous_release 0.5 ;;
upgrade*) add_previous_release ;;
esac
for name in "${machines[@]}"; do
	new_disk "$name"
	add_machine "$name" "${name#vault}"
done
for name in workstation "${machines[@]}"; do boot "$name"; done

case $days in
stopped_upgrade) play install_old_release ;;
upgrade*) play install_previous_release ;;
*) play install_cluster ;;
esac
[ "$days" = stopped_upgrade ] || play await_backups # That release installs no backup jobs.
play follow_checklist
play start_load
for day in $days; do
	"$day"
done
play stop_load
play check_loads
echo "== all held"
