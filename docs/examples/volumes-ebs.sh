#!/bin/bash
# Volumes for --volumes-exec on Amazon EC2: one EBS volume for each WAL. It runs as root on the machine of the broker.
# --volumes-ebs does the same without a script; start from this one to change the file system, the tags or the key.
#
#   needs       aws (version 2), curl, lsblk, findmnt, blkid, mkfs.xfs; instances of the Nitro family
#   allow       ec2:CreateVolume, CreateTags, DescribeVolumes, AttachVolume, DetachVolume, DeleteVolume,
#               ModifyInstanceAttribute
#   brokers     all in one availability zone: a volume cannot leave its own
#   never       io1/io2 with Multi-Attach: then a detach of one machine says nothing of the others
#
# Exit codes: 0 done and confirmed; 75 not yet, weir calls again; any other: no.
set -euo pipefail

verb=$1 id=$2
type=${EBS_TYPE:-gp3}
iops=${EBS_IOPS:-}             # required for io1, io2 and io2a
throughput=${EBS_THROUGHPUT:-} # MiB/s, for gp3 and gp3a
mount=${EBS_MOUNT_DIR:-/run/weir/volumes}/$id

# A call waits for a third of --volumes-timeout, so that a detach and an attach together end before the controller
# replaces a recoverer.
timeout=${WEIR_VOLUMES_TIMEOUT_SECONDS:-180}
attach_wait=$((timeout / 3))
detach_wait=${EBS_DETACH_WAIT:-$((timeout / 3))}
force_after=${EBS_FORCE_AFTER:-$((detach_wait / 12))} # seconds that the holder gets to release a volume

say() { echo "$*" >&2; }
again() { say "$*"; exit 75; }
fail() { say "$*"; exit 1; }

imds() {
	local token url=${AWS_EC2_METADATA_SERVICE_ENDPOINT:-http://169.254.169.254}
	token=$(curl -sf -m 5 -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 60' "${url%/}/latest/api/token") &&
		curl -sf -m 5 -H "X-aws-ec2-metadata-token: $token" "${url%/}/latest/meta-data/$1"
}
here=$(imds instance-id) || again "the instance metadata service did not respond"
zone=$(imds placement/availability-zone) || again "the instance metadata service did not respond"
export AWS_DEFAULT_REGION=${AWS_DEFAULT_REGION:-$(imds placement/region)}

# Runs an EC2 command. Returns 75 if a retry may succeed, 2 if its client token is used up, and 1 if EC2 rejected the
# request for good.
ec2() {
	local error code
	{ error=$(aws ec2 "$@" 2>&1 >&3); } 3>&1 && return
	say "$1: $error"
	[[ $error =~ An\ error\ occurred\ \(([A-Za-z.]+)\) ]] || return 75 # no response from EC2
	code=${BASH_REMATCH[1]}
	case $code in
	AttachmentLimitExceeded | ExpiredToken | IncorrectInstanceState | IncorrectState | InvalidAttachment.NotFound | \
		InvalidInstanceID.NotFound | InvalidVolume.NotFound | RequestExpired | RequestLimitExceeded | Throttling | \
		VolumeInUse) return 75 ;;
	IdempotentParameterMismatch) return 2 ;;
	Internal* | ServerInternal | Insufficient*Capacity | *Unavailable) return 75 ;; # server errors
	InvalidParameterValue) [ "$1" != attach-volume ] || return 75 ;;                # the device name was taken meanwhile
	esac
	return 1
}

# Reads the volume into variables, which are all empty if there is none. The response may be some seconds old. Fencing does
# not depend on it: attach-volume refuses a volume that is in use, and an attachment counts only together with its device.
look() {
	local lines
	lines=$(ec2 describe-volumes --output text \
		--filters "Name=tag:weir-volume,Values=$id" "Name=tag:weir-cluster,Values=$WEIR_CLUSTER_ID" \
		--query 'Volumes[?State!=`deleting` && State!=`deleted`].[VolumeId,State,AvailabilityZone,MultiAttachEnabled,Tags[?Key==`weir-formatted`]|[0].Value,Attachments[0].InstanceId,Attachments[0].State,Attachments[0].Device,Attachments[0].DeleteOnTermination]') ||
		exit $?
	[[ $lines != *$'\n'* ]] || fail "multiple volumes have the tag weir-volume=$id: $lines"
	read -r volume state volume_zone multi formatted holder attachment name ephemeral <<<"$lines"
	[ "$holder" != None ] && [ "$attachment" != detached ] || holder=
	[ "$multi" != True ] || fail "$volume has Multi-Attach enabled, so detaching cannot fence the old writer"
}

# describe-volumes can omit a volume that was just created.
look_existing() {
	look
	[ -n "$volume" ] || again "no volume has the tag weir-volume=$id; it is not visible yet, or was deleted"
}

check_zone() {
	[ "$volume_zone" = "$zone" ] || fail "$volume is in $volume_zone but this instance is in $zone; start a broker in $volume_zone"
}

check_usable() {
	[ "$state" != error ] || fail "$volume is in state error: EBS could not create it or has lost it"
	check_zone
}

# The device of a volume is found by its serial number: the name that attach-volume was given is not the kernel's.
device() {
	local path serial
	while read -r path serial; do
		[ "$serial" != "${volume/-/}" ] || { echo "$path"; return; }
	done < <(lsblk --nodeps --noheadings --paths --output NAME,SERIAL)
	return 1
}

mounted() { findmnt --noheadings --output SOURCE --mountpoint "$mount"; }

unmount() {
	! mounted >/dev/null || umount "$mount" || again "$mount is still in use"
}

# Prints the smallest valid size in GiB for a WAL of $1 bytes. The index and the file system take an eighth and 256 MiB.
size_gib() {
	local gib=$((($1 + $1 / 8 + (256 << 20) + (1 << 30) - 1) >> 30)) min=1 for_iops=0
	case $type in
	gp3 | gp3a) ((${iops:-0} <= 3000)) || for_iops=$(((iops + 499) / 500)) ;;
	io1) min=4 for_iops=$(((iops + 49) / 50)) ;;
	io2 | io2a) min=4 for_iops=$(((iops + 499) / 500)) ;;
	st1 | sc1) min=125 ;;
	esac
	((gib >= min)) || gib=$min
	echo $((gib > for_iops ? gib : for_iops))
}

create() {
	[[ $iops$throughput =~ ^[0-9]*$ ]] || fail "EBS_IOPS and EBS_THROUGHPUT must be whole numbers"
	[[ $type != io* || -n $iops ]] || fail "EBS_TYPE=$type requires EBS_IOPS"
	[[ $type == gp3* || -z $throughput ]] || fail "EBS_THROUGHPUT applies only to gp3 and gp3a"
	local status=0 advice="check that this role may use the default EBS encryption key"
	look
	if [ -z "$volume" ]; then
		# The client token makes a repeated call return the same volume.
		state=$(ec2 create-volume --availability-zone "$zone" --size "$(size_gib "$1")" --volume-type "$type" --encrypted \
			${iops:+--iops "$iops"} ${throughput:+--throughput "$throughput"} --client-token "$id" --tag-specifications \
			"ResourceType=volume,Tags=[{Key=weir-volume,Value=$id},{Key=weir-cluster,Value=$WEIR_CLUSTER_ID}]" \
			--output text --query State) || status=$?
		if ((status == 2)); then
			# EC2 will refuse this token for ever. Look once more, because a stale response may have hidden the volume.
			sleep 1
			look
			[ -n "$volume" ] || fail "EBS has deleted the new volume; $advice"
		elif ((status != 0)); then
			exit $status
		fi
		[[ $state != error && $state != delet* ]] || fail "the new volume is in state $state; $advice"
		again "the volume is being created"
	fi
	[ "$state" != creating ] || again "$volume is being created"
	check_usable
}

# Returns only when no instance has the volume; call look first. A terminated instance releases it by itself. Any other is
# asked first and then forced, because the caller knows from metadata that the holder is fenced. Forcing loses only unsynced
# writes, which were never acknowledged.
release() {
	local from=$holder begun=$SECONDS forced= flag status
	while [ -n "$holder" ] || [[ $state != available && $state != error ]]; do
		[ -z "$holder" ] || [ "$holder" = "${from:=$holder}" ] || again "$volume moved from $from to $holder during the detach"
		flag=--no-force status=0
		((SECONDS - begun < force_after)) || flag=--force
		if [[ -n $holder && -z $forced && ($flag == --force || $attachment == attached) ]]; then
			say "detaching $volume from $holder with $flag"
			ec2 detach-volume --volume-id "$volume" --instance-id "$holder" "$flag" >/dev/null || status=$?
			((status != 1)) || exit 1
			[[ $flag != --force || $status != 0 ]] || forced=yes
		fi
		((SECONDS < detach_wait)) || again "$volume is still $state, $attachment at ${holder:-no instance}"
		sleep 2
		look_existing
	done
}

detach() {
	unmount
	look_existing
	check_zone # a volume in another zone cannot be used here, so it stays where it is
	release
}

# Returns when the volume is attached here and will outlive this instance, with its device in $dev.
attach_here() {
	local free
	while look_existing; do
		check_usable
		# weir calls detach, if metadata still says that the volume is to be here, and then this again.
		[ -z "$holder" ] || [ "$holder" = "$here" ] || again "$volume is $attachment at $holder"
		if [ -z "$holder" ] && [ "$state" = available ]; then
			free=$(free_name) || exit $?
			ec2 attach-volume --volume-id "$volume" --instance-id "$here" --device "$free" >/dev/null || exit $?
		elif [ "$attachment" = attached ] && [ "$ephemeral" = True ]; then
			ec2 modify-instance-attribute --instance-id "$here" --block-device-mappings \
				"DeviceName=$name,Ebs={VolumeId=$volume,DeleteOnTermination=false}" >/dev/null || exit $?
		elif [ "$attachment" = attached ] && dev=$(device); then
			return
		fi
		((SECONDS < attach_wait)) || again "$volume is not attached here yet: $state, $attachment at ${holder:-no instance}"
		sleep 1
	done
}

attach() {
	attach_here
	# Only a volume that never had a file system gets one: what cannot be read is corrupt, and is left as it is.
	if [ "$formatted" != yes ]; then
		local known=0
		blkid --probe "$dev" >/dev/null || known=$?
		case $known in
		0) ;;
		2) mkfs.xfs -q "$dev" ;;
		*) fail "blkid cannot identify the contents of $dev" ;;
		esac
		ec2 create-tags --resources "$volume" --tags Key=weir-formatted,Value=yes >/dev/null || exit $?
	fi
	local source
	if source=$(mounted); then
		# A forced detach leaves a dead mount behind, whose I/O fails.
		[ "$source" = "$dev" ] && dd if=/dev/null of="$mount/.weir" conv=fsync 2>/dev/null && { echo "$mount"; return; }
		umount --lazy "$mount" || again "stale mount $mount is still in use"
	fi
	mkdir -p "$mount"
	# The journal is replayed here: the detach was confirmed above, so that nobody else writes to the device. nouuid is for
	# a copy from a snapshot. norecovery would need ro, and would hide what was synced and is still in the journal only.
	mount -t xfs -o nouuid,noatime "$dev" "$mount" || again "$dev cannot be mounted"
	echo "$mount"
}

# A device name that this instance does not use. EC2 wants one, and the kernel does not follow it.
free_name() {
	local used letter
	used=$(ec2 describe-volumes --output text --filters "Name=attachment.instance-id,Values=$here" \
		--query 'Volumes[].Attachments[].Device') || exit $?
	for letter in {f..z}; do
		[[ $used == *"/dev/sd$letter"* ]] || { echo "/dev/sd$letter"; return; }
	done
	again "this instance uses every device name from /dev/sdf to /dev/sdz"
}

delete() {
	unmount
	look
	[ -n "$volume" ] || { sleep 1; look; } # one stale response must not leak the volume
	if [ -n "$volume" ]; then
		release
		ec2 delete-volume --volume-id "$volume" >/dev/null || exit $?
	fi
	[ ! -d "$mount" ] || rmdir "$mount" || say "could not remove $mount; it contains no weir data"
}

case $verb in
create) create "$3" ;;
attach) attach ;;
detach) detach ;;
delete) delete ;;
*) fail "unknown command: $verb" ;;
esac
