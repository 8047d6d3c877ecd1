"""The calls that programs make to a node: `predict`, `learn`, and `describe` for its model.

HTTP, MQTT, the status socket and the pipe all pass a JSON document to `Calls` of service.py.
Each job and machine has one `Endpoint`, which serves them with or without a model.
requests.py checks the JSON, reading.py makes the model's inputs, and answerer.py the answer.
"""
