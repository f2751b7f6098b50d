//go:build !linux

package launch

import "syscall"

// childAttr leaves the child in the parent's process group, where Ctrl-C reaches it.
func childAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
