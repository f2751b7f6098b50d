package metadata

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/invariant"
)

// EncodeCommand returns the bytes of a command as they lie in the Raft log. It sets the command's format, to
// the oldest that says all of it.
func EncodeCommand(cmd *metadatapb.Command) []byte {
	cmd.Format = formatOf(cmd)
	return marshal(cmd)
}

// DecodeCommand reads a command from the Raft log: ErrCorrupt, or ErrNewer for one that a newer program
// wrote. A program that cannot read a command must stop there: skipping it would fork the state.
func DecodeCommand(b []byte) (*metadatapb.Command, error) {
	cmd := &metadatapb.Command{}
	if err := proto.Unmarshal(b, cmd); err != nil {
		return nil, fmt.Errorf("decode command of %d bytes: %w", len(b), ErrCorrupt)
	}
	if cmd.GetFormat() > uint32(LevelNewest) || cmd.GetBody() == nil && len(cmd.ProtoReflect().GetUnknown()) > 0 {
		return nil, fmt.Errorf("decode command of format %d, this build supports %d: %w",
			cmd.GetFormat(), LevelNewest, ErrNewer)
	}
	if cmd.GetFormat() == 0 || cmd.GetBody() == nil {
		return nil, fmt.Errorf("decode command of %d bytes without format or body: %w", len(b), ErrCorrupt)
	}
	return cmd, nil
}

// formatOf returns the oldest format that says all of a command.
func formatOf(cmd *metadatapb.Command) uint32 {
	if level := levelOf(cmd); level > LevelBase {
		return uint32(level)
	}
	newer := false
	switch b := cmd.GetBody().(type) {
	case *metadatapb.Command_BeginMove, *metadatapb.Command_Drain, *metadatapb.Command_Deregister,
		*metadatapb.Command_ForgetWal:
		newer = true
	case *metadatapb.Command_Register:
		newer = b.Register.GetRack() != "" || b.Register.GetAddress() != ""
	case *metadatapb.Command_CreateWal:
		newer = b.CreateWal.GetKind() != metadatapb.WalKind_WAL_KIND_VOLUME
	case *metadatapb.Command_AssignRecoverer:
		newer = b.AssignRecoverer.GetReplaces() != 0
	case *metadatapb.Command_CreateTopic:
		newer = b.CreateTopic.GetPlace()
	case *metadatapb.Command_CreatePartitions:
		newer = b.CreatePartitions.GetPlace()
	}
	if newer {
		return FormatNewest
	}
	return FormatVersion
}

// snapshotFormat returns the oldest format that says all of a snapshot.
func snapshotFormat(p *metadatapb.Snapshot) uint32 {
	if p.GetLevel() != 0 {
		return p.GetLevel()
	}
	newer := false
	for _, b := range p.GetBrokers() {
		newer = newer || b.GetRack() != "" || b.GetAddress() != "" || b.GetDraining() || b.GetDeregistered()
	}
	for _, w := range p.GetWals() {
		newer = newer || len(w.GetDisk()) > 0 || w.GetKind() != metadatapb.WalKind_WAL_KIND_VOLUME || w.GetDeleted()
	}
	for _, st := range p.GetStreams() {
		newer = newer || st.GetMove() != nil
	}
	if newer {
		return FormatNewest
	}
	return FormatVersion
}

func marshal(m proto.Message) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	invariant.Check(err == nil, invariant.Contract, "a message of ours cannot be encoded")
	return b
}

// A snapshot is a header of 24 bytes, little-endian, and a Snapshot message:
//
//	0  magic "weirmeta"
//	8  format version, 4 bytes
//	12 CRC-32C of the message, 4 bytes
//	16 length of the message, 8 bytes
const (
	snapshotMagic  = "weirmeta"
	snapshotHeader = 24
)

// Snapshot returns the whole state as bytes. The same state gives the same bytes.
func (s *State) Snapshot() []byte { return AppendSnapshot(nil, s) }

// AppendSnapshot appends s.Snapshot() to prefix.
func AppendSnapshot(prefix []byte, s *State) []byte {
	p, ordinals := s.export()
	format := snapshotFormat(p)
	if len(s.moves) > 0 { // p lacks the streams
		format = max(format, FormatNewest)
	}
	head, tail := splitAtTopics(marshal(p))
	b := slices.Grow(prefix, snapshotHeader+len(head)+len(tail)+guessPartitionBytes(s))
	b = append(b, make([]byte, snapshotHeader)...)
	b = append(b, head...)
	b = appendPartitions(b, s, ordinals)
	b = append(b, tail...)
	header := b[len(prefix):]
	body := header[snapshotHeader:]
	copy(header, snapshotMagic)
	binary.LittleEndian.PutUint32(header[8:], format)
	binary.LittleEndian.PutUint32(header[12:], crc32.Checksum(body, castagnoli()))
	binary.LittleEndian.PutUint64(header[16:], uint64(len(body)))
	return b
}

// guessPartitionBytes returns about what appendPartitions appends. A buffer that grew to that size step by step would
// leave several times the snapshot behind as garbage.
func guessPartitionBytes(s *State) int {
	const partitionBytes = 240 // about what a topic with one partition takes, after a restart
	refBytes := 0
	for _, id := range s.sortedStreams() {
		for _, r := range s.streams.get(id).ranges {
			refBytes += len(r.refs.data)
		}
	}
	return (len(s.topics)+s.streams.count)*partitionBytes/2 + refBytes/4*3 // deltas are shorter than the values
}

// Restore reads what Snapshot wrote and checks every invariant of it. Errors: ErrCorrupt, ErrNewer.
func Restore(b []byte) (*State, error) {
	if len(b) < snapshotHeader || string(b[:8]) != snapshotMagic {
		return nil, fmt.Errorf("restore metadata from %d bytes: no header: %w", len(b), ErrCorrupt)
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v > uint32(LevelNewest) {
		return nil, fmt.Errorf("restore metadata of format %d, this build supports %d: %w", v, LevelNewest, ErrNewer)
	} else if v == 0 {
		return nil, fmt.Errorf("restore metadata of format 0: %w", ErrCorrupt)
	}
	body := b[snapshotHeader:]
	if n := binary.LittleEndian.Uint64(b[16:]); n != uint64(len(body)) {
		return nil, fmt.Errorf("restore metadata: %d bytes, want %d: %w", len(body), n, ErrCorrupt)
	}
	if crc := crc32.Checksum(body, castagnoli()); crc != binary.LittleEndian.Uint32(b[12:]) {
		return nil, fmt.Errorf("restore metadata: checksum %08x is wrong: %w", crc, ErrCorrupt)
	}
	p := &metadatapb.Snapshot{}
	if err := proto.Unmarshal(body, p); err != nil {
		return nil, fmt.Errorf("restore metadata: no snapshot message: %w", ErrCorrupt)
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v < snapshotFormat(p) {
		return nil, fmt.Errorf("restore metadata of format %d that contains fields of format %d: %w",
			v, snapshotFormat(p), ErrCorrupt)
	}
	s, err := imported(p)
	if err == nil {
		err = s.Check()
	}
	if err != nil {
		return nil, fmt.Errorf("restore metadata: %w: %w", err, ErrCorrupt)
	}
	return s, nil
}
