# Run through `make golangci`, which limits the findings to files added since the baseline commit.
version: "2"
run:
  relative-path-mode: gitroot
  allow-serial-runners: true
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
# Keep this section last: .ci/golangci appends the list of files to it.
linters:
  default: standard
  disable: [govet] # `make vet` runs it on every file
