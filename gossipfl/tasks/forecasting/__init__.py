"""Multi-step forecasts with prediction intervals, as corrections of a seasonal baseline.

One home has too few days to train a network from. So most of the accuracy comes from a linear
combination of simple forecasts (baseline.py), after the effect of known covariates is taken off
(response.py). Each device computes it from its own readings, and neither stores nor sends it.
The cluster's network predicts its error (outlook.py). A device adds the share of that prediction
which did best on days that the network had not seen (forecasts.py). The intervals are split
conformal predictions (intervals.py).
"""
