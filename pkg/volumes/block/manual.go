package block

import "underlay/internal/advice"

// The sections of the manual that describe repairs of volumes.
const (
	ManualPending        advice.Section = "docs/how-to/troubleshoot-volumes.md#pvc-is-pending-provisioningfailed"
	ManualScheduling     advice.Section = "docs/how-to/troubleshoot-volumes.md#failedscheduling"
	ManualAttach         advice.Section = "docs/how-to/troubleshoot-volumes.md#containercreating-failedattachvolume"
	ManualMount          advice.Section = "docs/how-to/troubleshoot-volumes.md#containercreating-failedmount"
	ManualNoDevice       advice.Section = "docs/how-to/troubleshoot-volumes.md#no-device-of-this-volume"
	ManualNotBlank       advice.Section = "docs/how-to/troubleshoot-volumes.md#neither-mounted-nor-formatted"
	ManualMultiAttach    advice.Section = "docs/how-to/troubleshoot-volumes.md#multi-attach-error-for-volume"
	ManualHeld           advice.Section = "docs/how-to/troubleshoot-volumes.md#volumeheld-volume-is-stuck-detaching"
	ManualLostAttachment advice.Section = "docs/how-to/troubleshoot-volumes.md#nova-still-lists-the-volume"
	ManualResize         advice.Section = "docs/how-to/troubleshoot-volumes.md#volumeresizefailed-or-filesystemresizepending"
	ManualStopPods       advice.Section = "docs/how-to/troubleshoot-volumes.md#a-change-needs-a-detached-volume"
	ManualNotDeleted     advice.Section = "docs/how-to/troubleshoot-volumes.md#volumefaileddelete-or-snapshotnotdeleted"
	ManualReset          advice.Section = "docs/how-to/troubleshoot-volumes.md#reset-a-stuck-status"
	ManualOtherOwner     advice.Section = "docs/how-to/troubleshoot-volumes.md#a-group-a-transfer-or-a-handover-blocks-the-volume"
	ManualFailedSnapshot advice.Section = "docs/how-to/troubleshoot-volumes.md#readytouse-is-false-for-a-volumesnapshot"
	ManualReadOnly       advice.Section = "docs/reference/volumes.md#read-only-volumes"
	ManualRetype         advice.Section = "docs/reference/volumes.md#resizing-and-retyping"
)
