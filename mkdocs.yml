# The manual as a web site. Build it with scripts/build-manual, which gathers the pages and converts the manual pages.
site_name: Waferd
docs_dir: pages
use_directory_urls: false
theme:
  name: mkdocs
  highlightjs: false  # it would come from another host
  nav_style: dark
  navigation_depth: 3
extra_css: [docs/manual.css]
markdown_extensions: [attr_list]
nav:
  - Start:
      - Overview: README.md
      - Contents: docs/README.md
      - Install: docs/start/install.md
      - Getting started: docs/start/getting-started.md
      - How Waferd works: docs/start/concepts.md
      - Alternatives: docs/start/alternatives.md
  - Run jobs:
      - The daily queue: docs/jobs/queue.md
      - Transformers and Lightning: docs/jobs/frameworks.md
      - Plain PyTorch loops: docs/jobs/loops.md
      - Any other program: docs/jobs/programs.md
      - Checkpoints: docs/jobs/checkpoints.md
      - Sweeps: docs/jobs/sweeps.md
      - Snapshots of your code: docs/jobs/snapshots.md
      - Container images: docs/jobs/images.md
      - More machines: docs/jobs/machines.md
      - Your account on a cluster: docs/jobs/cluster.md
      - Rented GPUs: docs/jobs/cloud.md
      - Coming from Slurm: docs/jobs/slurm.md
      - Falling back to another pool: docs/jobs/fallback.md
      - Cerebras ModelZoo: docs/jobs/cerebras.md
      - The Python module: docs/jobs/python.md
      - Serving a model: docs/jobs/serving.md
      - Shells, notebooks and curves: docs/jobs/tools.md
      - MLflow: docs/jobs/mlflow.md
      - Troubleshooting: docs/jobs/troubleshooting.md
  - Run a site:
      - A first site: docs/site/first-site.md
      - Operating a site: docs/site/operations.md
      - Shared hosts and GPUs: docs/site/shared-hosts.md
      - Several hosts: docs/site/hosts.md
      - Scheduling: docs/site/scheduling.md
      - Limits and classes of service: docs/site/classes.md
      - A Slurm pool: docs/site/slurm-pool.md
      - Data governance: docs/site/governance.md
      - Checkpoints in S3: docs/site/storage.md
      - Monitoring and the API: docs/site/monitoring.md
      - Outages and a standby: docs/site/standby.md
      - Two heads: docs/site/two-heads.md
  - Evaluate:
      - Simulating a large run: docs/evaluate/simulation.md
      - Fault tolerance: docs/evaluate/fault-tolerance.md
      - Pilots: docs/evaluate/pilot.md
      - Performance model: docs/evaluate/performance-model.md
      - Performance: docs/evaluate/performance.md
  - Develop:
      - Architecture: docs/develop/architecture.md
      - Submissions: docs/develop/submissions.md
      - The scheduler: docs/develop/scheduler.md
      - Running programs: docs/develop/programs.md
      - Slurm pools: docs/develop/slurm.md
      - Extending Waferd: docs/develop/extending.md
      - Compatibility: docs/develop/compatibility.md
      - Benchmarks: docs/develop/benchmarks.md
      - Contributing: CONTRIBUTING.md
      - Testing: docs/develop/testing.md
      - Releasing: docs/develop/releasing.md
  - Manual pages: man/README.md
  - Project:
      - What has run where: docs/status.md
      - Upgrading: docs/upgrading.md
      - Changelog: CHANGELOG.md
      - Security: SECURITY.md
