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
      - Write an algorithm: tutorials/write_your_own_algorithm.md
      - Train your model: tutorials/your_own_problem.md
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
  - Guides:
      - Installation: guides/install.md
      - Recipes: guides/recipes.md
      - Learn and teach: guides/teaching.md
      - Your data: guides/custom_data.md
      - Fine-tuning across sites: guides/fine_tuning.md
      - Compare and tune: guides/comparing.md
      - Your cluster: guides/your_cluster.md
      - Averaging and graphs: guides/averaging.md
      - Long runs: guides/resuming.md
      - GPUs: guides/gpu.md
      - Real machines: guides/real.md
      - Coming from another tool: guides/coming_from.md
      - FAQ: guides/faq.md
  - Reference:
      - Commands and limits: reference/commands.md
      - Scenarios: reference/scenario.md
      - Your PyTorch objects: reference/models.md
      - Input files: reference/input_files.md
      - Results: reference/results.md
      - Measures of consensus: reference/consensus.md
      - Algorithms: reference/algorithms.md
      - Worker methods: reference/worker_methods.md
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
      - Tables:
          - Scenario keys: reference/api/keys.md
          - Worker methods: reference/api/methods.md
          - Figures: reference/api/figures.md
          - Options: reference/api/options.md
          - Columns: reference/api/columns.md
          - Size limits: reference/api/limits.md
          - What algorithms tolerate: reference/api/tolerance.md
          - Evidence: reference/api/evidence.md
          - Published results: reference/api/published.md
          - Packages: reference/api/packages.md
      - Compatibility: reference/compatibility.md
      - Changes: reference/changes.md
  - Findings:
      - When gossip wins: findings/when_gossip_wins.md
      - GoSGD's slides: findings/slides.md
      - Gallery: findings/gallery.md
      - Validation: findings/validation.md
      - Performance: findings/performance.md
  - Internals:
      - Statistics and baselines: internals/statistics.md
      - How the advice is computed: internals/advice.md
      - Architecture: internals/architecture.md
      - Details of the simulation: internals/details.md
      - Contributing: internals/contributing.md
      - Additions, tests and releases: internals/development.md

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
  - tools/manual/listings.py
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
            docstring_options: {returns_multiple_items: false}  # otherwise, each line of `Returns:` is an item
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
