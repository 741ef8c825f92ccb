"""All tensor computations of the simulated cluster. This half of gossim is called the numeric plane.

`reference` runs one operation at a time. `batched` runs independent operations together, and uses `large_rows` for
large models. `in_numpy` runs plain averaging and quadratics without PyTorch. `planes`
connects an executor to a run, and `recorder` evaluates probes.
"""
