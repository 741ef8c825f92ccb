"""The meanings of keys that many classes declare. A class whose key means something else states that itself."""

SHARED_KEYS = {
    "regions": "The workers of each region, such as `[[0, 1], [2, 3]]`.",
    "standardize": "Whether each input feature is standardized with its mean and standard deviation in the training "
    "split.",
    "local_steps": (
        "The number H of optimizer steps that a worker takes per round of communication. You can also give it in "
        "epochs, as in `2 epochs`."
    ),
    "gradient_scale": (
        "The server multiplies the learning rate by this factor s. With s = 1/M, M server steps together are as "
        "large as one synchronous step."
    ),
    "client_sampling": (
        "How the server selects the workers of a round. `uniform` draws them uniformly, without replacement. "
        "`by_samples` draws them with replacement, in proportion to the size of their data."
    ),
    "compression": (
        "How the workers compress the vectors that they send. `gossim list compressions` shows the choices. "
        "Algorithms that compress only gradients, updates or differences accept any method. Algorithms that compress "
        "the parameters themselves accept only `none` and `quantize`."
    ),
    "error_feedback": (
        "A worker multiplies its compression error by this factor, and adds the result to the next vector that it "
        "sends. 0 disables error feedback."
    ),
    "timeout_s": (
        "How long a worker waits for a reply or for an all-reduce, in seconds. In a round of gossip, as in `dpsgd`, "
        "the timeout is no deadline. The worker gives up only on a message that was lost, or that its neighbour will "
        "never send. If your scenario needs a timeout and has none, gossim reports an error."
    ),
    "collective": "The implementation of the all-reduce, which determines how long an all-reduce takes. "
    "`gossim list collectives` shows the choices.",
    "buckets": (
        "Splits the gradient into buckets, so that the all-reduce overlaps with the backward pass. Give the number "
        "of buckets, a list of their relative sizes, or a bucket size such as `25 MB`. The value `ddp` selects the "
        "sizes of DistributedDataParallel. With null, there is no overlap."
    ),
    "backward_share": (
        "The duration of the backward pass, as a fraction of a gradient's compute time. It matters only with `buckets`."
    ),
    "reduction_s_per_byte": "The time that an all-reduce spends summing the received vectors, in seconds per byte.",
}
