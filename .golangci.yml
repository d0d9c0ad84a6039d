version: "2"
linters:
  default: none
  enable:
    - bodyclose
    - containedctx
    - contextcheck
    - copyloopvar
    - cyclop
    - durationcheck
    - errcheck
    - errorlint
    - exhaustive
    - forbidigo
    - gocritic
    - govet
    - ineffassign
    - misspell
    - nilerr
    - noctx
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - whitespace
  settings:
    cyclop:
      max-complexity: 22 # a list of checks, one after the other, reads well and counts each
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      forbid:
        - pattern: ^(fmt\.Print(|f|ln)|print|println)$
          msg: write to the command's own output or the contextual log
        - pattern: ^rand\.(N|IntN|Int64N|Float64|Perm|Shuffle)$
          msg: use backoff.Jitter or a seeded source, or tests fail by chance
        - pattern: ^panic$
          msg: return an error
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
          arguments: [checkPrivateReceivers, disableStutteringCheck]
        - name: package-comments
        - name: context-as-argument
        - name: error-return
        - name: error-strings
        - name: indent-error-flow
        - name: unused-parameter
        - name: var-naming
          arguments: [[ID], [VM], [{skip-package-name-checks: true}]]
  exclusions:
    rules:
      - path: _test\.go
        linters: [bodyclose, containedctx, contextcheck, cyclop, errcheck, forbidigo, gocritic, noctx, unparam]
      - path: _test\.go
        linters: [revive]
        text: unused-parameter
formatters:
  enable: [gofmt, goimports]
  settings:
    goimports:
      local-prefixes: [underlay]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
