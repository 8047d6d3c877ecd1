/* Arm MPS2 with AN386 (Cortex-M4F), as emulated by QEMU. */
ENTRY(reset)
MEMORY {
  flash (rx) : ORIGIN = 0x00000000, LENGTH = 4M
  ram (rw) : ORIGIN = 0x20000000, LENGTH = 1M
  kept (rw) : ORIGIN = 0x20100000, LENGTH = 1M /* separate, because a reset of the emulator clears `ram` */
}
SECTIONS {
  .text : { KEEP(*(.vectors)) *(.text*) KEEP(*(.rodata.board_* .srodata.board_*)) *(.rodata*) } > flash
  .samples : { *(.samples*) } > flash
  .ARM.exidx : { *(.ARM.exidx*) } > flash
  .data : { data_start = .; *(.data*); . = ALIGN(4); data_end = .; } > ram AT > flash
  data_source = LOADADDR(.data);
  .bss (NOLOAD) : { bss_start = .; *(.bss*) *(COMMON); . = ALIGN(8); bss_end = .; } > ram
  .stack (NOLOAD) : { stack_bottom = .; . += 16K; stack_top = .; } > ram
  .noinit (NOLOAD) : { *(.noinit*) } > kept
}
