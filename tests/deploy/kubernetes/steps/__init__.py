"""The steps of scenario.py. Each continues with the cluster that the one before has left."""
