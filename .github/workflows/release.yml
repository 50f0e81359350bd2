name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    # The packages must run with Debian 12's C library.
    container: node:24-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with: { fetch-depth: 0, persist-credentials: false }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: printenv PUBLIC_KEY > /tmp/key.asc && npm run release -- --public-key /tmp/key.asc
        env:
          PUBLIC_KEY: ${{ vars.RELEASE_PUBLIC_KEY }}
      - uses: actions/upload-artifact@v6
        with: { name: release, path: build/release, if-no-files-found: error }

  # Only this job has the key, because the build runs other people's code.
  publish:
    needs: build
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v7
        with: { name: release, path: release }
      - run: printenv RELEASE_KEY | gpg --batch --import
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
      - run: node deploy/package/apt-repository.mjs release "$FINGERPRINT"
        env:
          FINGERPRINT: ${{ vars.RELEASE_KEY_FINGERPRINT }}
      - run: gh release create "$GITHUB_REF_NAME" release/* --draft --verify-tag --notes-file release/NOTES.md
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
