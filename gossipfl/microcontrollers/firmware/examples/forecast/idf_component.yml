dependencies:
  # Connects to the Wi-Fi network that `idf.py menuconfig` names.
  protocol_examples_common:
    path: ${IDF_PATH}/examples/common_components/protocol_examples_common
  espressif/ds18b20: "^0.4.0"
  espressif/onewire_bus: "^1.1.0"
