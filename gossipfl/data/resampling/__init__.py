"""What each column measures, which time each reading covers, and means weighted by that time.

`Schema.kinds` stores the kinds only if rows are resampled, so other manifests omit that field.
Anomaly detection does not average levels: the model has learnt single readings, and half a start of
a motor would be unusual.
"""
