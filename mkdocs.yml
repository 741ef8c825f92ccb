# make docs builds the site into site/. Nothing is fetched when it is built or read.
site_name: gossim
site_description: Discrete-event simulation of gossip and synchronous distributed SGD, with real gradients
strict: true

theme:
  name: material
  font: false
  logo: assets/icon.svg
  favicon: assets/icon.svg
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: indigo
      accent: indigo
      toggle: {icon: material/weather-night, name: Dark}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: indigo
      accent: indigo
      toggle: {icon: material/weather-sunny, name: Light}
  features:
    - navigation.sections
    - navigation.footer
    - navigation.top
    - toc.follow
    - content.code.copy
    - search.suggest
    - search.highlight
extra: {generator: false, polyfills: [assets/iframe-worker.js]}
extra_css: [assets/site.css]

nav:
  - Overview: index.md
  - Tutorials:
      - First run: tutorials/first_run.md
      - The playground: tutorials/playground.md
      - Exercises: tutorials/exercises.md
      - Notebooks:
          - Overview: tutorials/notebooks/index.md
          - 0. Analysing a run: tutorials/notebooks/0_analysing_a_run.md
          - 1. Averaging by gossip: tutorials/notebooks/1_averaging_by_gossip.md
          - 2. GoSGD on two parameters: tutorials/notebooks/2_gosgd_on_two_parameters.md
          - 3. Stragglers: tutorials/notebooks/3_stragglers.md
          - 4. Consensus distance: tutorials/notebooks/4_consensus_distance.md
          - 5. Choosing an algorithm for your cluster: tutorials/notebooks/5_choosing_for_a_cluster.md
          - 6. Writing a custom algorithm: tutorials/notebooks/6_your_own_algorithm.md
          - 7. A small language model: tutorials/notebooks/7_a_small_language_model.md
      - Write an algorithm: tutorials/write_your_own_algorithm.md
      - Algorithm examples: tutorials/algorithm_examples.md
      - Train your model: tutorials/your_own_problem.md
  - Guides:
      - Installation: guides/install.md
      - Coming from another tool: guides/coming_from.md
      - Compare algorithms:
          - Compare fairly: guides/comparing.md
          - Vary and tune: guides/tuning.md
          - Run a study for a paper: guides/sweeps.md
          - Draw a map: guides/map.md
          - Rank your algorithm: guides/ranking.md
          - Plot and export: guides/figures.md
      - Train your problem:
          - Custom data: guides/custom_data.md
          - Custom models: guides/custom_models.md
          - Pretrained models: guides/pretrained_models.md
      - Study consensus:
          - Averaging: guides/averaging.md
          - Use your own graph: guides/graphs.md
          - Teach a class: guides/teaching.md
      - Simulate your cluster:
          - Your cluster: guides/your_cluster.md
          - Getting advice: guides/advice.md
          - Step times: guides/step_times.md
          - Links: guides/links.md
          - Real machines: guides/real.md
      - Run long jobs:
          - Stop and resume: guides/resuming.md
          - More cores and machines: guides/scaling_out.md
          - GPUs: guides/gpu.md
  - Reference:
      - Commands: reference/commands.md
      - Scenario file: reference/scenario.md
      - Input files: reference/input_files.md
      - Results: reference/results.md
      - Algorithms: reference/algorithms.md
      - Worker methods: reference/worker_methods.md
      - Low-level interface: reference/low_level.md
      - Data: reference/data.md
      - Models: reference/models.md
      - Optimizers: reference/optimizers.md
      - Published recipes: reference/recipes.md
      - Objectives, noise, faulty workers: reference/consensus.md
      - Graphs and mixing matrices: reference/graphs.md
      - Python API:
          - Run, load, results: reference/api/index.md
          - Scenario: reference/api/scenario.md
          - Algorithms: reference/api/algorithms.md
          - Times and faults: reference/api/times.md
          - Network and collectives: reference/api/network.md
          - Topologies: reference/api/topologies.md
          - Problems: reference/api/problems.md
          - Optimizers and schedules: reference/api/optimizers.md
          - Worker and base classes: reference/api/worker.md
          - Testing an algorithm: reference/api/testing.md
          - Custom analyses and figures: reference/api/analysis.md
          - Theory: reference/api/theory.md
      - Glossary: reference/glossary.md
      - FAQ and limits: reference/faq.md
      - Size limits: reference/limits.md
      - Compatibility: reference/compatibility.md
      - Changes: reference/changes.md
  - Findings:
      - When gossip wins: findings/when_gossip_wins.md
      - The map: findings/map.md
      - The ranking: findings/ranking.md
      - Gallery: findings/gallery.md
      - Validation of the clock: findings/validation.md
      - Evidence for the algorithms: findings/evidence.md
      - Published results: findings/published.md
      - Performance: findings/performance.md
  - Internals:
      - Statistics and controls: internals/statistics.md
      - Hyperparameter search: internals/search.md
      - How the advice is made: internals/advice.md
      - Architecture: internals/architecture.md
      - Storage: internals/storage.md
      - Real runs: internals/real_runs.md
      - The GPU path: internals/gpu.md

validation:
  nav: {omitted_files: warn, not_found: warn, absolute_links: warn}
  links: {not_found: warn, anchors: warn, absolute_links: warn, unrecognized_links: warn}

markdown_extensions:
  - toc: {permalink: "#", toc_depth: 3}
  - admonition
  - pymdownx.highlight: {anchor_linenums: false}
  - pymdownx.superfences
  - pymdownx.arithmatex: {generic: true}
  - md_in_html

hooks:
  - tools/manual/repository.py
  - tools/manual/members.py
  - tools/manual/docstrings.py
  - tools/manual/json_schema.py
  - tools/manual/formulas.py

plugins:
  - search
  - offline # pages and search work from the disk; the polyfill above is its part
  - mkdocstrings:
      handlers:
        python:
          paths: [.]
          options:
            docstring_style: google
            docstring_section_style: list
            show_root_heading: true
            show_root_full_path: false
            show_if_no_docstring: false
            show_source: false
            show_bases: false
            show_labels: true
            heading_level: 2
            members_order: source
            filters: ["!^_"]
            separate_signature: true
            show_signature_annotations: true
            signature_crossrefs: true
            line_length: 80
