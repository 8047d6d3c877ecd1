"""What a device measures about a model, and stores with it. `assessing` makes and uses it."""
