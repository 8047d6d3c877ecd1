#include "onewire_bus.h"
typedef struct ds18b20_device_t *ds18b20_device_handle_t;
typedef struct {} ds18b20_config_t;
int ds18b20_new_device_from_bus(onewire_bus_handle_t, const ds18b20_config_t *, ds18b20_device_handle_t *);
int ds18b20_trigger_temperature_conversion(ds18b20_device_handle_t);
int ds18b20_get_temperature(ds18b20_device_handle_t, float *);
