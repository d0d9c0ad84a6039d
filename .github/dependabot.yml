# The files */build/*.mod pin programs for the tests and the demo. They are no go.mod files, and are updated by hand.
version: 2
updates:
  - package-ecosystem: gomod
    directory: /
    schedule:
      interval: weekly
    groups:
      # Kubernetes' modules compile only at one version. The first group that matches counts.
      kubernetes:
        patterns: ['k8s.io/*', 'sigs.k8s.io/*']
      libraries:
        patterns: ['*']
  - package-ecosystem: gomod
    directory: /hack/tools
    schedule:
      interval: monthly
    # go.mod marks the modules of its tools as indirect, and those get no updates by default.
    allow:
      - dependency-name: github.com/golangci/golangci-lint/v2
        dependency-type: all
      - dependency-name: golang.org/x/vuln
        dependency-type: all
      - dependency-name: gotest.tools/gotestsum
        dependency-type: all
    groups:
      tools:
        patterns: ['*']
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ['*']
