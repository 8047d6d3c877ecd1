"""The sensor platform `gossipfl`: the prediction for another sensor of the device."""

import logging
import unicodedata

import esphome.codegen as cg
import esphome.config_validation as cv
import esphome.final_validate as fv
from esphome.components import binary_sensor, sensor, socket
from esphome.components.gossipfl.cluster import CONVERTIBLE, SENSOR, UNIT
from esphome.const import (
    CONF_ACCURACY_DECIMALS,
    CONF_CODE,
    CONF_DEVICE_CLASS,
    CONF_GATEWAY,
    CONF_PLATFORM,
    CONF_PORT,
    CONF_SOURCE_ID,
    CONF_UNIT_OF_MEASUREMENT,
    ENTITY_CATEGORY_DIAGNOSTIC,
    PLATFORM_ESP32,
    PLATFORM_HOST,
    STATE_CLASS_MEASUREMENT,
)
from esphome.core import CORE
from esphome.core.entity_helpers import inherit_property_from
from esphome.types import ConfigType

_LOGGER = logging.getLogger(__name__)

DEPENDENCIES = ["network"]
AUTO_LOAD = ["binary_sensor", "socket"]
ERRORS, UNUSUAL = ("error", "naive_error"), "unusual"
# Both slots of the state, rounded up to the alignment of the partitions for programs.
PARTITION_BYTES = 0x20000

ForecastSensor = cg.esphome_ns.namespace("gossipfl").class_(
    "ForecastSensor", sensor.Sensor, cg.Component
)
# Errors have no device class: Home Assistant would convert 0.5 °C to 32.9 °F.
ERROR_SCHEMA = sensor.sensor_schema(
    unit_of_measurement=UNIT,
    accuracy_decimals=2,
    state_class=STATE_CLASS_MEASUREMENT,
    entity_category=ENTITY_CATEGORY_DIAGNOSTIC,
)
CONFIG_SCHEMA = cv.All(
    sensor.sensor_schema(ForecastSensor)
    .extend(
        {
            cv.Required(CONF_SOURCE_ID): cv.use_id(sensor.Sensor),
            cv.Required(CONF_GATEWAY): cv.ipv4address,
            cv.Optional(CONF_PORT, default=7412): cv.port,
            cv.Required(CONF_CODE): cv.sensitive(cv.string_strict),
            **{cv.Optional(name): ERROR_SCHEMA for name in ERRORS},
            cv.Optional(UNUSUAL): binary_sensor.binary_sensor_schema(),
        }
    )
    .extend(cv.COMPONENT_SCHEMA),
    cv.only_on([PLATFORM_ESP32, PLATFORM_HOST]),
    socket.consume_sockets(1, "gossipfl", socket.SocketType.UDP),
)


def _check_device(config: ConfigType) -> ConfigType:
    whole = fv.full_config.get()
    if sum(each[CONF_PLATFORM] == "gossipfl" for each in whole["sensor"]) > 1:
        raise cv.Invalid("a device forecasts one sensor: keep one entry of the platform gossipfl")
    source = whole.get_config_for_path(whole.get_path_for_id(config[CONF_SOURCE_ID])[:-1])
    if source.get(CONF_PLATFORM) == "gossipfl":
        raise cv.Invalid("source_id must name the sensor to predict, not its prediction")
    if UNIT:
        _check_unit(str(config[CONF_SOURCE_ID]), source.get(CONF_UNIT_OF_MEASUREMENT))
    return config


def _check_unit(source: str, unit: str | None) -> None:
    if not unit:
        _LOGGER.warning(
            "gossipfl: the sensor %s declares no unit, and the cluster takes its readings as %s. "
            "Check that they are, and set the sensor's unit_of_measurement",
            source,
            UNIT,
        )
    elif unit != UNIT:
        advice = f"a sensor of anything but {SENSOR} needs its own `gossipfl device cluster`"
        # The two signs for micro look the same.
        known = {unicodedata.normalize("NFKC", each) for each in CONVERTIBLE}
        if not known or unicodedata.normalize("NFKC", unit) in known:
            advice = (
                "convert the readings with a filter, and set the sensor's unit_of_measurement; "
                + advice
            )
        raise cv.Invalid(
            f"the sensor measures in {unit}, but the cluster in {UNIT}: {advice}", [CONF_SOURCE_ID]
        )


FINAL_VALIDATE_SCHEMA = cv.All(
    _check_device,
    *(
        inherit_property_from(name, CONF_SOURCE_ID)
        for name in (CONF_UNIT_OF_MEASUREMENT, CONF_ACCURACY_DECIMALS, CONF_DEVICE_CLASS)
    ),
)


async def to_code(config: ConfigType) -> None:
    source = await cg.get_variable(config[CONF_SOURCE_ID])
    address = str(config[CONF_GATEWAY]), config[CONF_PORT]
    forecast = await sensor.new_sensor(config, source, *address, config[CONF_CODE])
    await cg.register_component(forecast, config)
    for name in filter(config.get, ERRORS):
        cg.add(getattr(forecast, f"set_{name}")(await sensor.new_sensor(config[name])))
    if UNUSUAL in config:
        cg.add(forecast.set_unusual(await binary_sensor.new_binary_sensor(config[UNUSUAL])))
    # Both ends of a link must round identically. Builds without PlatformIO drop the first flag.
    cg.add_build_flag("-ffp-contract=off")
    cg.add_build_flag("-DGFL_CONTRACT_OFF")
    if CORE.is_esp32:
        from esphome.components.esp32 import add_partition

        add_partition("gossipfl", "data", 0x40, PARTITION_BYTES)
