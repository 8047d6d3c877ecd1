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
  - Guides:
      - Tasks and models:
          - guides/compare.md
          - guides/models.md
          - guides/history.md
          - guides/signals.md
          - guides/anomalies.md
          - guides/forecasting.md
          - guides/reinforcement.md
          - guides/thermostat.md
          - guides/calls.md
          - guides/exports.md
      - Sensors:
          - sources/README.md
          - sources/mqtt.md
          - sources/home-assistant.md
          - sources/serial.md
          - sources/modbus.md
          - sources/opcua.md
          - sources/cameras.md
          - sources/microphones.md
          - sources/programs.md
      - Operation:
          - guides/cluster.md
          - guides/deployment.md
          - guides/networks.md
          - guides/page.md
          - guides/alarms.md
          - guides/protections.md
          - guides/chips.md
      - Research:
          - guides/experiments.md
          - guides/frameworks.md
          - guides/plugins.md
  - Reference:
      - Interfaces:
          - reference/commands.md
          - reference/settings.md
          - reference/conflicts.md
          - reference/python.md
          - reference/calls.md
          - reference/events.md
          - reference/mqtt.md
          - reference/apps.md
          - reference/plugins.md
          - reference/simulation.md
      - Data and models:
          - reference/files.md
          - reference/sensors.md
          - reference/signals.md
          - reference/models.md
          - reference/anomalies.md
          - reference/reinforcement.md
          - reference/exports.md
      - Operation:
          - reference/node.md
          - reference/cluster.md
          - reference/page.md
          - reference/alarms.md
          - reference/protections.md
          - reference/firmware.md
          - reference/device-protocol.md
      - Security:
          - repository/SECURITY.md
          - security/threats.md
          - security/keys.md
          - security/protections.md
      - Project:
          - reference/upgrading.md
          - repository/CHANGELOG.md
  - Design:
      - design/README.md
      - repository/ARCHITECTURE.md
      - repository/CONTRIBUTING.md
      - design/exchange.md
      - design/membership.md
      - design/definitions.md
      - design/own-model.md
      - design/anomalies.md
      - design/privacy.md
      - design/secure-aggregation.md
      - design/storage.md
      - design/kernels.md
      - design/rejected.md
  - Measurements:
      - measurements/README.md
      - measurements/fleets.md
      - measurements/tasks.md
      - measurements/traffic.md
      - measurements/protections.md
      - measurements/speed.md
      - measurements/devices.md
