package main

import (
	"encoding/binary"
	"fmt"
	"net"

	"golang.org/x/sys/unix"
)

// socketOf names the TCP socket with these addresses as /proc/PID/fd does; "" if there is none.
// It asks as in sock_diag(7): /proc/net/tcp is slow, and leaves lines out while it changes.
func socketOf(local, remote *net.TCPAddr) string {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return ""
	}
	defer func() { _ = unix.Close(fd) }()
	host := binary.NativeEndian
	q := make([]byte, unix.NLMSG_HDRLEN+56) // struct inet_diag_req_v2
	host.PutUint32(q, uint32(len(q)))
	host.PutUint16(q[4:], unix.SOCK_DIAG_BY_FAMILY)
	host.PutUint16(q[6:], unix.NLM_F_REQUEST)
	q[16], q[17] = unix.AF_INET, unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(q[24:], uint16(local.Port))
	binary.BigEndian.PutUint16(q[26:], uint16(remote.Port))
	copy(q[28:], local.IP.To4())
	copy(q[44:], remote.IP.To4())
	host.PutUint64(q[64:], ^uint64(0)) // any cookie
	if _, err := unix.Write(fd, q); err != nil {
		return ""
	}
	const inode = unix.NLMSG_HDRLEN + 68 // in struct inet_diag_msg
	a := make([]byte, 1024)
	if n, err := unix.Read(fd, a); err != nil || n < inode+4 || host.Uint16(a[4:]) != unix.SOCK_DIAG_BY_FAMILY {
		return ""
	}
	return fmt.Sprintf("socket:[%d]", host.Uint32(a[inode:]))
}
