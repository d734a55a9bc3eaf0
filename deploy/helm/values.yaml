# The values that belong to inventory.toml. quorate/values.yaml describes all of them.

image:
  repository: registry.example.org/quorate

node:
  machines:
    - { name: quorate-node-1, zone: zone-a }
    - { name: quorate-node-2, zone: zone-b }
    - { name: quorate-node-3, zone: zone-c }

publicGateway:
  enabled: true

archiver:
  enabled: true
