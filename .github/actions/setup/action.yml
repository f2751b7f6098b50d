name: setup
description: Installs Go, Python and Node.js, and restores the build cache and the pinned tools.
inputs:
  cache:
    description: The name of the cache. Jobs that compile different things should not share one.
    required: true
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version-file: go.mod
        cache: false
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: actions/setup-node@v6
      with:
        node-version: 26
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cache/go-build
          ~/.cache/golangci-lint
          ~/.cache/weir
          ~/go/pkg/mod
        key: ${{ inputs.cache }}-${{ hashFiles('**/go.sum', '.ci/tools.mk') }}
        restore-keys: ${{ inputs.cache }}-
