"""Help with choosing an algorithm: `advice` for one cluster, a `map` over clusters, and a `ranking` on benchmarks."""
