# One job for each stage of .ci/run.
name: gate
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  stage:
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        stage: [lint, test, sweep, clusters, smoke, race]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the linters compare with the released commits
      - uses: ./.github/actions/setup
        with:
          cache: ${{ matrix.stage }}
      - if: matrix.stage == 'lint'
        uses: mamba-org/setup-micromamba@v2 # for shellcheck
      - if: matrix.stage == 'smoke'
        uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - if: matrix.stage == 'smoke'
        name: Install Maven
        run: |
          mvn -q -B dependency:unpack -Dartifact="org.apache.maven:apache-maven:$MAVEN:tar.gz:bin" \
            -DoutputDirectory="$RUNNER_TEMP" -DmarkersDirectory="$RUNNER_TEMP"
          echo "$RUNNER_TEMP/apache-maven-$MAVEN/bin" >>"$GITHUB_PATH"
        env:
          MAVEN: 3.10.3
      - if: matrix.stage == 'smoke'
        run: sudo env PATH="$PATH" .ci/packages
      - run: .ci/run ${{ matrix.stage }}
