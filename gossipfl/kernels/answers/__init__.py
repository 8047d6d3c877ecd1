"""The answer of a perceptron to one row, with its interval and its ranges."""
