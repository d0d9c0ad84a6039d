package openstack

// novaParameters is what the handlers of Nova understand, after the schemas in
// nova/api/openstack/compute/schemas.
var novaParameters = supported{
	"GET /servers":        {unsimulated: unsimulatedServerFilters},
	"GET /servers/detail": {unsimulated: unsimulatedServerFilters},
	"POST /servers": {
		body: map[string]string{
			"": "server",
			"server": "name flavorRef imageRef adminPass metadata networks OS-DCF:diskConfig accessIPv4 accessIPv6 availability_zone " +
				"block_device_mapping_v2 config_drive min_count max_count security_groups user_data " +
				"description@19 tags@52 hostname@90 personality@1-56", // files and data for a machine that does not run are only taken
		},
		unsimulated: "os:scheduler_hints OS-SCH-HNT:scheduler_hints block_device_mapping key_name return_reservation_id " +
			"trusted_image_certificates@63 host@74 hypervisor_hostname@74",
	},
	"PUT /servers/{id}": {
		body: map[string]string{
			"": "server", "server": "name OS-DCF:diskConfig accessIPv4 accessIPv6 description@19 hostname@90",
		},
	},
	"POST /servers/{id}/os-interface": {
		body:        map[string]string{"": "interfaceAttachment", "interfaceAttachment": "net_id port_id fixed_ips"},
		unsimulated: "tag@49",
	},
	"GET /flavors":        {unsimulated: "sort_key sort_dir"},
	"GET /flavors/detail": {unsimulated: "sort_key sort_dir"},
}

// unsimulatedServerFilters are filters of servers that compare what no server has here.
const unsimulatedServerFilters = "created_at launched_at terminated_at metadata system_metadata node root_device_name launch_index " +
	"instance_type_id image_ref kernel_id ramdisk_id user_data auto_disk_config progress"

// unknownAttribute is the answer of Nova's schemas, which allow no additional properties.
func unknownAttribute(key, name string) *response {
	where := ""
	if key != "" {
		where = " for field/attribute " + key
	}
	return refuse("Invalid input" + where + ". Additional properties are not allowed ('" + name + "' was unexpected)")
}
