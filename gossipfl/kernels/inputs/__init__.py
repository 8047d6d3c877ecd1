"""From the cells of rows to the inputs of a model."""
