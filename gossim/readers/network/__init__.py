"""Network measurements: the output of ping, iperf3 and nccl-tests, and tables of message times."""
