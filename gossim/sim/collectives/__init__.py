"""All-reduce operations in simulated time: with a barrier, in buckets, barrier-free, partial, or in random groups.

Each decides who takes part in a round and when it ends. The cost models are in `gossim.cluster.collectives`.
"""
