"""Numerical kernels: compiled with Numba where it is available, otherwise in NumPy.

`engine` chooses between the two; all other packages import the kernels from there.

    entry_points/   the Python functions that the rest of gossipfl calls
    layers/         forward and backward pass of each layer
    training/       steps, losses, optimizers, the order of the examples
    deltas/         encode, decode and merge the updates that nodes exchange
    signals/        the features of windows of fast signals
    quick/          the updates and the curves of the quick layer
    answers/        the whole answer to one row of readings
    simulation/     the events of a whole simulated cluster
    simd/           vector instructions that Numba does not offer
    reference/      the same kernels in NumPy; tests compare each kernel with its reference
    toolchain/      compiles kernels, caches and loads their machine code
"""
