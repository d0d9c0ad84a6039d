package device

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"underlay/pkg/volumes/blocking"
)

// commandTimeout is how long a SCSI disk gets to answer. A disk whose storage hangs may never do so, and must
// not hold up the search for another volume.
const commandTimeout = 5 * time.Second

// commands runs the SCSI commands, at most one at a time for each device node and command.
var commands blocking.Calls[[]byte]

// vitalData has the pages of vital product data that name a SCSI disk (SPC-4, 7.8). A page that the disk
// lacks is empty.
type vitalData struct{ serialPage, identificationPage []byte }

// inquire sends INQUIRY commands to the disk at a path. They change nothing in the kernel or on the disk.
func inquire(path string) (vitalData, error) {
	serial, err := readPage(path, pageSerial)
	if err != nil {
		return vitalData{}, err
	}
	identification, err := readPage(path, pageIdentification)
	return vitalData{serialPage: serial, identificationPage: identification}, err
}

// readPage returns a page of vital product data; nil if the disk lacks it.
func readPage(path string, code byte) ([]byte, error) {
	page, err := send(path, []byte{opInquiry, enableVitalData, code, 0, pageLength, 0}, pageLength)
	if page == nil || page[1] != code {
		return nil, err
	}
	return page, nil
}

// reportLUNs returns the LUNs of the target whose LUN 0 is at a path (SPC-4, REPORT LUNS).
func reportLUNs(path string) ([]uint16, error) {
	const header, entry = 8, 8
	const length = header + entry*MaxVolumes
	command := make([]byte, 12)
	command[0] = opReportLUNs
	binary.BigEndian.PutUint32(command[6:], length)
	answer, err := send(path, command, length)
	if answer == nil {
		return nil, err
	}
	var luns []uint16
	for i := range min(binary.BigEndian.Uint32(answer)/entry, MaxVolumes) {
		luns = append(luns, binary.BigEndian.Uint16(answer[header+i*entry:]))
	}
	return luns, nil
}

// cannotSend reports whether an error of inquire means that this process cannot send SCSI commands to the
// device, and so says nothing about the disk.
func cannotSend(err error) bool {
	causes := []error{os.ErrNotExist, os.ErrPermission, errors.ErrUnsupported, unix.ENOTTY, unix.EINVAL}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// From SPC-4 and SAM-5.
const (
	opInquiry            = 0x12
	opReportLUNs         = 0xa0
	enableVitalData      = 0x01
	pageSerial           = 0x80
	pageIdentification   = 0x83
	pageLength           = 252 // older disks read only one byte of the length
	statusCheckCondition = 0x02
)

// From include/scsi/sg.h of Linux.
const (
	sgIO         = 0x2285
	sgFromDevice = -3
	sgInfoCheck  = 0x1
)

// sgRequest is struct sg_io_hdr.
type sgRequest struct {
	interfaceID   int32
	direction     int32
	commandLength uint8
	_             uint8  // mx_sb_len
	_             uint16 // iovec_count
	dataLength    uint32
	data          *byte
	command       *byte
	_             uintptr   // sbp
	_             [3]uint32 // timeout (the kernel's default), flags, pack_id
	_             uintptr   // usr_ptr
	status        uint8
	_             [3]uint8 // masked_status, msg_status, sb_len_wr
	hostStatus    uint16
	_             uint16    // driver_status
	_             [2]uint32 // resid, duration
	info          uint32
}

// send sends a command that reads up to length bytes. The answer has that length, or is nil if the disk
// refuses the command. Tests replace it, because loop devices take no SCSI commands.
var send = sendByIoctl

func sendByIoctl(path string, command []byte, length uint32) ([]byte, error) {
	return commands.Do(path+string(command), commandTimeout, func() ([]byte, error) {
		f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }()
		answer := make([]byte, length)
		request := sgRequest{
			interfaceID: 'S', direction: sgFromDevice,
			command: &command[0], commandLength: uint8(len(command)),
			data: &answer[0], dataLength: length,
		}
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), sgIO, uintptr(unsafe.Pointer(&request)))
		switch {
		case errno != 0:
			return nil, fmt.Errorf("send a SCSI command to %s: %w", path, errno)
		case request.status == statusCheckCondition:
			return nil, nil
		case request.info&sgInfoCheck != 0:
			return nil, fmt.Errorf("send a SCSI command to %s: status %#x, host status %#x", path, request.status, request.hostStatus)
		}
		return answer, nil
	})
}

// serialIn returns the serial in a page 0x80, or "".
func serialIn(page []byte) string {
	const header = 4
	if len(page) < header {
		return ""
	}
	length := int(page[2])<<8 | int(page[3])
	return strings.Trim(string(page[header:min(len(page), header+length)]), " \x00")
}
