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
    environment: release
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with: { fetch-depth: 0, persist-credentials: false }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: printenv RELEASE_KEY | gpg --batch --import
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
      - run: npm run release -- --key "$FINGERPRINT"
        env:
          FINGERPRINT: ${{ vars.RELEASE_KEY_FINGERPRINT }}
      - uses: actions/upload-artifact@v4
        with: { name: release, path: build/release, if-no-files-found: error }

  publish:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with: { name: release, path: release }
      - run: gh release create "$GITHUB_REF_NAME" release/* --draft --verify-tag --notes-file release/NOTES.md
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
