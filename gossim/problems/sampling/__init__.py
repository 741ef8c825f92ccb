"""Keep a data set on the CPU or GPU, and draw each worker's minibatches from it."""
