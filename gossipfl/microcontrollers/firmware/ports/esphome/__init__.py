"""The external component for ESPHome, which `gossipfl device library esphome` writes."""
