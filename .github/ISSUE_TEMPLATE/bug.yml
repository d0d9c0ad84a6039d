name: Bug report
description: Underlay does something wrong, or does not do what the manual says.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Report a vulnerability in private, as SECURITY.md says. Do not paste `cloud.conf`, `clouds.yaml` or a Secret.
        Underlay's output has no passwords or keys, but it has your names and addresses.
  - type: textarea
    id: happened
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: How can it be repeated?
      description: The commands, and the manifest of the Service or the claim with its annotations.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Underlay's version
      description: The tag of the image, and `underlay --version`.
    validations:
      required: true
  - type: textarea
    id: setup
    attributes:
      label: Cluster and cloud
      description: Leave out what you do not know.
      value: |
        - Kubernetes version and distribution:
        - Network plugin, or Underlay's pod routes:
        - Installed with (Helm, manifests, underlay migrate):
        - OpenStack release or provider:
        - Neutron's backend (OVN, Open vSwitch):
        - Octavia's provider (amphora, ovn):
  - type: textarea
    id: diagnosis
    attributes:
      label: What the tool says
      description: The output of `underlay explain` and of `underlay config check cloud.conf --cloud`.
      render: text
  - type: textarea
    id: logs
    attributes:
      label: Events and log
      description: The events from `kubectl describe`, and the log of the controller manager or the CSI driver at that time.
      render: text
