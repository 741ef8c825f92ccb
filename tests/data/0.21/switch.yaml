title: A switch that solves the averaging
workers: 4
until: {steps: 8}
problem: average
topology: ring
arms:
  switch:
    algorithm: {name: phases, phases: [{algorithm: sgp, until: {steps: 3}}, {algorithm: dpsgd}]}
