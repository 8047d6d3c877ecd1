"""The gateway process, which runs a node of the cluster for each microcontroller.

That node, the agent, has the model, the control variate and the links to other members. The device
has the samples, the training steps and the residual. The device opens every exchange, so it can
sleep at any time. Its input scales are compiled in, because they would not fit into a message.
"""
