"""An exported model in TensorFlow Lite Micro, the interpreter for microcontrollers.

    pip install 'gossipfl[tflite]' tflite-micro    # for Python 3.14 on Linux
    python micro.py

On a chip, `xxd -i activity.tflite` turns the file into an array for the interpreter in C++.
"""

from pathlib import Path

import numpy as np
from tflite_micro import runtime

import gossipfl

model = gossipfl.train("readings.csv", target="activity")
model.export("activity.tflite")

interpreter = runtime.Interpreter.from_bytes(Path("activity.tflite").read_bytes())
interpreter.set_input(np.array([[145, 176, 0.96]], np.float32), 0)  # heart_rate, steps, motion
interpreter.invoke()
(probabilities,) = interpreter.get_output(0)
for name, probability in zip(model.classes, probabilities, strict=True):
    print(f"{name:4} {probability:.0%}")
