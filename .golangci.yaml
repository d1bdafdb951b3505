version: "2"

run:
  build-tags: [kernel, lab, soak, bench]

linters:
  default: none
  enable: [errcheck, exhaustive, gocyclo, lll]
  settings:
    errcheck:
      # A command that cannot print has nowhere to report that, and builders and hashes never fail.
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln]
    exhaustive:
      default-signifies-exhaustive: true
    gocyclo:
      min-complexity: 20
    lll:
      line-length: 140
  exclusions:
    rules:
      # Close only reports lost data for files that were written, which renameio does for us.
      - linters: [errcheck]
        text: '\.Close` is not checked'

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
