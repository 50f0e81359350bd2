name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test-release:
    # The full suite needs a Debian 12 machine. Set the variable DEBIAN_RUNNER to the label of a throwaway runner with sudo.
    runs-on: ${{ vars.DEBIAN_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v6
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: actions/setup-node@v6
        with: { node-version: 24 }
      - run: sudo env "PATH=$PATH" npm run test:release
