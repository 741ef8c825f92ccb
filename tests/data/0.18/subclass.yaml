title: A subclass of D-PSGD
workers: 4
until: {steps: 10}
problem: average
topology: ring
probe: {every_s: 2}
device: cpu
arms:
  lazy: {algorithm: "rounds_subclass:Lazy"}
