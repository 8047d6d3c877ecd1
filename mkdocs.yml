# The manual as a site. `scripts/manual` builds it, and `scripts/manual serve` shows it.
site_name: gossipfl
site_description: Serverless federated learning for edge and IoT devices
site_dir: build/manual
strict: true
hooks:
  - scripts/manual.py

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false  # the theme's fonts would come from another host
  icon:
    logo: material/graph-outline
  features:
    - content.code.copy
    - navigation.footer
    - navigation.indexes
    - navigation.sections
    - navigation.tabs
    - navigation.tabs.sticky
  palette:
    - media: "(prefers-color-scheme)"
      toggle: {icon: material/brightness-auto, name: Switch to light colours}
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to dark colours}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Follow the system's colours}
extra_css:
  - manual.css

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - tables
  - toc:
      permalink: true

# repository/ has the files outside docs/.
nav:
  - Start:
      - README.md
      - Overview: repository/README.md
      - guides/installation.md
      - First tutorial, with files: tutorial-files.md
      - Second tutorial, with sensors: tutorial.md
      - guides/three-models.md
      - Examples: repository/examples/README.md
      - glossary.md
      - terms.md
  - Guides:
      - Tasks and models:
          - guides/models.md
          - guides/history.md
          - Vibration, sound and motion: guides/signals.md
          - Pictures: guides/pictures.md
          - guides/cameras.md
          - guides/anomaly-detection.md
          - guides/labels.md
          - guides/forecasting.md
          - guides/reinforcement.md
          - guides/tasks.md
          - guides/thermostat.md
          - guides/compare.md
          - guides/quality.md
          - guides/export.md
          - guides/privacy.md
          - guides/secure-aggregation.md
          - guides/frameworks.md
      - Sensors:
          - sources/README.md
          - sources/serial.md
          - sources/programs.md
          - sources/microphones.md
          - sources/mqtt.md
          - sources/clusters.md
          - sources/home-assistant.md
          - sources/modbus.md
          - sources/opcua.md
          - sources/cameras.md
          - sources/machines.md
          - sources/recording.md
          - sources/replacing.md
      - Operation:
          - guides/devices.md
          - guides/differences.md
          - guides/life.md
          - guides/join-files.md
          - guides/deployment.md
          - guides/one-image.md
          - guides/machines.md
          - guides/page.md
          - guides/fleet.md
          - guides/watch.md
          - guides/predictions.md
          - guides/calls.md
          - guides/alarms.md
          - guides/releases.md
          - guides/seeds.md
          - guides/reverse-proxy.md
          - guides/secret-scanning.md
          - guides/audit.md
      - Microcontrollers:
          - guides/microcontrollers.md
          - guides/firmware.md
          - guides/gateways.md
      - Research:
          - guides/simulation.md
          - guides/topologies.md
          - guides/swarms.md
          - guides/own-algorithm.md
          - guides/plugins.md
  - Reference:
      - Interfaces:
          - reference/commands.md
          - reference/settings.md
          - reference/conflicts.md
          - reference/python.md
          - reference/python-options.md
          - reference/calls.md
          - reference/results.md
          - reference/apps.md
          - reference/plugins.md
          - reference/events.md
          - reference/mqtt.md
      - Data:
          - reference/files.md
          - reference/records.md
          - reference/columns.md
          - reference/sensors.md
          - reference/recordings.md
          - reference/streams.md
          - reference/pictures.md
      - Tasks and models:
          - reference/models.md
          - reference/predictions.md
          - reference/trust.md
          - reference/anomalies.md
          - reference/window-anomalies.md
          - reference/labels.md
          - reference/reinforcement.md
          - reference/exports.md
          - reference/simulation.md
      - Operation:
          - reference/node.md
          - reference/clusters.md
          - reference/definitions.md
          - reference/differences.md
          - reference/invitations.md
          - reference/systems.md
          - reference/signed.md
          - reference/summaries.md
          - reference/page.md
          - reference/alarms.md
          - reference/privacy.md
          - reference/secure-aggregation.md
      - Microcontrollers:
          - reference/firmware.md
          - reference/chip-forecasts.md
          - reference/device-protocol.md
      - Security:
          - repository/SECURITY.md
          - security/members.md
          - security/keys.md
          - security/protections.md
          - security/privacy.md
          - security/monitoring.md
          - security/chips.md
      - Project:
          - reference/upgrading.md
          - repository/CHANGELOG.md
  - Design:
      - design/README.md
      - repository/ARCHITECTURE.md
      - repository/CONTRIBUTING.md
      - Learning:
          - design/data.md
          - design/learning.md
          - design/local-learning.md
          - design/quick-layer.md
          - design/rehearsal.md
          - Fast signals: design/signals.md
          - design/anomalies.md
          - Labelled faults: design/teaching.md
          - Forecasting: design/forecasts.md
          - Reinforcement learning: design/reinforcement.md
          - Differential privacy: design/privacy.md
          - Secure aggregation: design/secure-aggregation.md
      - Protocols:
          - design/exchange.md
          - design/membership.md
          - Seed nodes: design/seeds.md
          - design/releases.md
          - design/definitions.md
          - design/gateway.md
      - Implementation:
          - design/calls.md
          - design/storage.md
          - design/kernels.md
          - design/performance.md
          - design/libraries.md
          - design/rejected.md
  - Measurements:
      - measurements/README.md
      - measurements/fleets.md
      - measurements/calls.md
      - measurements/tables.md
      - Vibration, sound and motion: measurements/signals.md
      - measurements/pictures.md
      - Anomaly detection: measurements/anomaly-detection.md
      - Labelled faults: measurements/teaching.md
      - Forecasting: measurements/forecasting.md
      - measurements/reinforcement.md
      - measurements/traffic.md
      - measurements/apps.md
      - Differential privacy: measurements/privacy.md
      - Secure aggregation: measurements/secure-aggregation.md
      - measurements/attacks.md
      - Microcontrollers: measurements/microcontrollers.md
      - measurements/interfaces.md
      - measurements/speed.md
      - measurements/simulation.md
      - Gossip schemes: measurements/gossip.md
