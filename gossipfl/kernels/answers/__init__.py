"""The answers of a perceptron to rows, with their intervals and ranges."""
