# A GitHub Actions workflow. Copy it to .github/workflows/jobs.yaml. The runner needs `carillon` and access to a server.
on:
  pull_request: { paths: ["jobs/**"] }
  push: { branches: [main], paths: ["jobs/**"] }
env:
  CARILLON_URL: https://carillon.example.org
jobs:
  plan:
    if: github.event_name == 'pull_request'
    runs-on: self-hosted
    env: { CARILLON_TOKEN: "${{ secrets.CARILLON_VIEWER }}" }
    steps:
      - uses: actions/checkout@v4
      - run: carillon plan -f jobs || [ $? = 1 ] # status 1 means that there are changes
  apply:
    if: github.event_name == 'push'
    runs-on: self-hosted
    concurrency: carillon
    env: { CARILLON_TOKEN: "${{ secrets.CARILLON_OPERATOR }}" }
    steps:
      - uses: actions/checkout@v4
      - run: carillon apply -f jobs
