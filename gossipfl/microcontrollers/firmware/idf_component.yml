version: "0.14.0"
description: Learns together with other devices, without sharing readings
license: Apache-2.0
dependencies:
  idf: ">=5.0"
  # Until version 5, it is a part of ESP-IDF.
  espressif/mqtt:
    version: ">=1.0.0"
    rules:
      - if: "idf_version >=6.0.0"
examples:
  - path: examples/esp-idf
