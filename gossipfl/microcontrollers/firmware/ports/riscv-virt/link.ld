/* RV32IMC on QEMU's board "virt".  The ESP32-C3 has the same instruction set. */
ENTRY(_start)
MEMORY {
  flash (rx) : ORIGIN = 0x80000000, LENGTH = 4M
  ram (rw) : ORIGIN = 0x80400000, LENGTH = 1M
  kept (rw) : ORIGIN = 0x80500000, LENGTH = 1M /* separate, because a reset of the emulator clears `ram` */
}
SECTIONS {
  .text : { KEEP(*(.init)) *(.text*) KEEP(*(.rodata.board_* .srodata.board_*)) *(.rodata*) *(.srodata*) } > flash
  .samples : { *(.samples*) } > flash
  .data : { *(.data*) *(.sdata*) } > ram
  .bss (NOLOAD) : { bss_start = .; *(.bss*) *(.sbss*) *(COMMON); . = ALIGN(16); bss_end = .; } > ram
  .stack (NOLOAD) : { stack_bottom = .; . += 16K; stack_top = .; } > ram
  .noinit (NOLOAD) : { *(.noinit*) } > kept
}
