# Predicts a room's temperature, without labels. Home Assistant gets the prediction as a sensor.
# Copy this file beside the folder `components`, and install it by USB the first time.
esphome:
  name: room

esp32:
  variant: esp32

wifi:
  ssid: !secret wifi_ssid
  password: !secret wifi_password

api:
  encryption:
    key: !secret api_key

logger:

external_components:
  - source: components

i2c:
  sda: 21
  scl: 22

sensor:
  - platform: bme280_i2c  # or any other, such as dallas_temp or internal_temperature
    temperature:
      id: room
      name: Temperature

  - platform: gossipfl
    name: Temperature in an hour
    source_id: room
    gateway: 192.168.1.10  # the computer that runs `gossipfl gateway run --udp 0.0.0.0:7412`
    code: !secret gossipfl_code  # from `gossipfl gateway enrol`
    error:
      name: Error of the prediction
    naive_error:
      name: Error of the same as now
    unusual:
      name: Unusual temperature
