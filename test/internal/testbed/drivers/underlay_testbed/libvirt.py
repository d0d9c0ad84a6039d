"""Nova's stock libvirt driver. The volumes of the test bed's Cinder are files, where Nova expects devices."""

from nova.virt.libvirt import driver
from nova.virt.libvirt.volume import volume

LibvirtDriver = driver.LibvirtDriver
driver.VOLUME_DRIVERS["local"] = __name__ + ".File"


class File(volume.LibvirtVolumeDriver):

    def get_config(self, connection_info, disk_info):
        disk = super().get_config(connection_info, disk_info)
        disk.source_type = "file"
        return disk

    def extend_volume(self, connection_info, instance, requested_size):
        return requested_size
