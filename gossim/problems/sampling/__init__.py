"""The samples of a data set on a device, and the minibatches of each worker."""
