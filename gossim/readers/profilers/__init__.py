"""Step times from the traces of PyTorch's profiler and of Nsight Systems."""
