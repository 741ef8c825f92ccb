# make docs builds the site into site/. Nothing is fetched when it is built or read.
site_name: gossim
site_description: Discrete-event simulation of gossip and synchronous distributed SGD, with real gradients
exclude_docs: |
  hooks/
  check_words.py
  words_to_avoid.txt
strict: true

theme:
  name: material
  font: false
  logo: figures/icon.svg
  favicon: figures/icon.svg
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
extra: {generator: false, polyfills: [javascripts/iframe-worker.js]}
extra_css: [stylesheets/site.css]

nav:
  - Start:
      - Overview: index.md
      - Installation: install.md
      - First run: first_run.md
      - Gallery: gallery.md
      - Glossary: glossary.md
      - FAQ and limits: faq.md
  - For students:
      - Playground and exercises: teaching.md
      - Notebooks:
          - 1. Averaging by gossip: notebooks/1_averaging_by_gossip.md
          - 2. GoSGD on two parameters: notebooks/2_gosgd_on_two_parameters.md
          - 3. Stragglers: notebooks/3_stragglers.md
          - 4. Consensus distance: notebooks/4_consensus_distance.md
          - 5. Choosing an algorithm for your cluster: notebooks/5_choosing_for_a_cluster.md
          - 6. Writing a custom algorithm: notebooks/6_your_own_algorithm.md
          - 7. A small language model: notebooks/7_a_small_language_model.md
      - Consensus experiments: consensus.md
      - Graphs and weights: graphs.md
  - For researchers:
      - Write an algorithm:
          - Tutorial: write_your_own_algorithm.md
          - Examples: algorithm_examples.md
          - Worker methods: worker_methods.md
          - Low-level reference: low_level.md
      - Compare fairly: comparing.md
      - Ranking: ranking.md
      - Algorithms: algorithms.md
      - Train your model:
          - A complete example: your_own_problem.md
          - Data: custom_data.md
          - Models, losses and metrics: custom_models.md
          - Pretrained models: pretrained_models.md
          - Optimizers: optimizers.md
      - Reproduce a paper:
          - Published results: published.md
          - Published recipes: recipes.md
      - Coming from another tool: coming_from.md
  - For engineers:
      - Your cluster: your_cluster.md
      - Getting advice: advice.md
      - Step times: step_times.md
      - Links: links.md
      - Real machines: real.md
  - Reference:
      - Commands: commands.md
      - Scenario file: scenario.md
      - Results: recorded.md
      - Input files: input_files.md
      - How the advice is made: advice_reference.md
      - Stop, resume, scale out: reliability.md
      - GPUs: gpu.md
      - Python API:
          - Run, load, results: api/index.md
          - Scenario: api/scenario.md
          - Algorithms: api/algorithms.md
          - Times and faults: api/times.md
          - Network and collectives: api/network.md
          - Topologies: api/topologies.md
          - Problems: api/problems.md
          - Optimizers and schedules: api/optimizers.md
          - Worker and base classes: api/worker.md
          - Testing an algorithm: api/testing.md
          - Custom analyses and figures: api/analysis.md
          - Theory: api/theory.md
      - About gossim:
          - Validation: validation.md
          - Evidence for the algorithms: evidence.md
          - Performance: performance.md
          - How it works: architecture.md
          - Compatibility: stable.md
          - Changes: changes.md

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

hooks: [docs/hooks/repository.py, docs/hooks/members.py, docs/hooks/docstrings.py, docs/hooks/json_schema.py, docs/hooks/formulas.py]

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
