#pragma once
typedef struct onewire_bus_t *onewire_bus_handle_t;
typedef struct { int bus_gpio_num; } onewire_bus_config_t;
typedef struct { unsigned max_rx_bytes; } onewire_bus_rmt_config_t;
int onewire_new_bus_rmt(const onewire_bus_config_t *, const onewire_bus_rmt_config_t *, onewire_bus_handle_t *);
