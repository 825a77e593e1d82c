package ceph

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"
)

// keyType is the cipher of a cephx key, as Ceph numbers it. A Ceph that supports one type supports the lower ones.
type keyType int

const (
	// keyAES is the only type before Ceph 19.2.6 and 20.2.4. It is vulnerable to CVE-2025-30156.
	keyAES     keyType = 1
	keyAES256K keyType = 2
)

// String returns Ceph's name of the type.
func (t keyType) String() string {
	switch t {
	case keyAES:
		return "aes"
	case keyAES256K:
		return "aes256k"
	}
	return fmt.Sprint("type ", int(t))
}

// typeOfKey returns 0 for a text that is not a key.
func typeOfKey(key string) keyType {
	raw, err := base64.StdEncoding.DecodeString(key)
	if err != nil || len(raw) < 2 {
		return 0
	}
	return keyType(binary.LittleEndian.Uint16(raw))
}

// installedKeyType returns the type that this node's Ceph generates by default. Unlike the version, it shows backports.
func installedKeyType(ctx context.Context) (keyType, error) {
	key, err := authtool(ctx, "--gen-print-key")
	return typeOfKey(key), err
}

// generateKey lets the installed Ceph generate a key.
func generateKey(ctx context.Context, want keyType) (string, error) {
	key, err := authtool(ctx, "--gen-print-key")
	switch {
	case err != nil || typeOfKey(key) == want:
		return key, err
	case typeOfKey(key) < want:
		return "", errKeyType(want)
	}
	// Only a Ceph with several types has the flag.
	return authtool(ctx, "--gen-print-key", "--key-type", want.String())
}

func errKeyType(want keyType) error {
	return fmt.Errorf("the installed Ceph does not support the cluster's %s keys: upgrade its packages", want)
}

// generateSealedKeys stores a new key for each user in its field.
func (s *Service) generateSealedKeys(ctx context.Context, fsid string, kind keyType, fields map[string]*string) error {
	for user, field := range fields {
		key, err := generateKey(ctx, kind)
		if err != nil {
			return err
		}
		if *field, err = s.sealKey(fsid, user, key); err != nil {
			return err
		}
	}
	return nil
}

// keyTypeOf returns the type that the nodes of a managed cluster must support.
func (s *Service) keyTypeOf(record *cluster) (keyType, error) {
	monitors, err := s.access(record, monitorsName, record.SealedMonitorKey)
	return typeOfKey(monitors.Key), err
}

// checkKeyType returns an error if this node has a Ceph that is too old for the keys of a managed cluster.
func (s *Service) checkKeyType(ctx context.Context, record *cluster) error {
	want, err := s.keyTypeOf(record)
	if err != nil || want <= max(keyAES, keyType(s.supportedKeys.Load())) {
		return err
	}
	installed, err := installedKeyType(ctx)
	if err != nil {
		return nil // missing packages are reported where they are needed
	}
	s.supportedKeys.Store(int64(installed))
	if installed < want {
		return errKeyType(want)
	}
	return nil
}

// Capabilities are pairs of a service and what it allows.

func monitorCaps() []string { return []string{"mon", "allow *"} }

func adminCaps() []string { return []string{"mon", "allow *", "mgr", "allow *", "osd", "allow *"} }

func managerCaps() []string { return []string{"mon", "allow profile mgr", "osd", "allow *"} }

func osdCaps() []string {
	return []string{"mon", "allow profile osd", "mgr", "allow profile osd", "osd", "allow *"}
}

func volumeCaps(pool string) []string {
	return []string{"mon", "profile rbd", "osd", "profile rbd pool=" + pool}
}

// keyringEntry returns one section of a keyring.
func keyringEntry(entity, key string, caps []string) string {
	var text strings.Builder
	fmt.Fprintf(&text, "[%s]\nkey = %s\n", entity, key)
	for i := 0; i < len(caps); i += 2 {
		fmt.Fprintf(&text, "caps %s = %q\n", caps[i], caps[i+1])
	}
	return text.String()
}

func (s *Service) monitorKeyring(record *cluster) (string, error) {
	monitors, err := s.access(record, monitorsName, record.SealedMonitorKey)
	return keyringEntry(monitorsName, monitors.Key, monitorCaps()), err
}

// usersKeyring returns the keys of the administrator and of the volumes' user.
func (s *Service) usersKeyring(record *cluster) (string, error) {
	admin, err := s.adminAccess(record)
	if err != nil {
		return "", err
	}
	volumes, err := s.clientAccess(record)
	if err != nil {
		return "", err
	}
	keyring := keyringEntry("client."+admin.User, admin.Key, adminCaps())
	return keyring + keyringEntry("client."+volumes.User, volumes.Key, volumeCaps(record.Pool)), nil
}

// initialKeyring returns the keys with which a monitor is created.
func (s *Service) initialKeyring(record *cluster) (string, error) {
	monitors, err := s.monitorKeyring(record)
	if err != nil {
		return "", err
	}
	users, err := s.usersKeyring(record)
	return monitors + users, err
}
