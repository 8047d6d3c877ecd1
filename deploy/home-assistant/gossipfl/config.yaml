# An app for Home Assistant OS. docs/guides/deployment.md has the steps.
name: gossipfl
slug: gossipfl
version: 0.14.0
description: Learns from this home's entities, alone or together with other devices
arch: [aarch64, amd64]
init: false
# Other devices connect to port 7411, and find this one by multicast DNS.
host_network: true
services: [mqtt:want]
# Gives the app a token, with which it reads entities and their history.
homeassistant_api: true
map:
  - type: homeassistant_config
    read_only: true
  - type: share
    read_only: true
# Backups are often stored in a cloud.
backup_exclude: ["**/event-pictures"]
ingress: true
ingress_port: 7481
panel_icon: mdi:brain
panel_title: gossipfl
options:
  entities: []
  without: []
  join: /share/gossipfl/home.join
  more: []
schema:
  entities: [str]
  without: [str]
  machine: str?
  days: int(0,365)?
  data: str?
  join: str
  more: [str]
