module gitops

go 1.26.0

require (
	github.com/argoproj/argo-cd/v3 v3.4.3
	github.com/fluxcd/helm-controller v1.5.0
	github.com/fluxcd/source-controller v1.8.5
)
