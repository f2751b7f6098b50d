{{- if .Values.autoscaling.enabled }}
{{- $controller := dict "root" . "role" "controller" }}
{{- $templates := dict }}
{{- range $spot := list false (.Values.autoscaling.spot.enabled | default false) | uniq }}
  {{- range $.Values.autoscaling.zones | default (list "") }}
    {{- $context := dict "root" $ "role" "fleet" "spot" $spot "zone" . }}
    {{- $name := include "weir.pool" $context }}
    {{- if hasKey $templates $name }}{{ fail (printf "autoscaling.zones has %s twice" .) }}{{ end }}
    {{- $_ := set $templates $name (set $context "name" $name) }}
  {{- end }}
{{- end }}
{{- /* The template without a zone exists in any case and owns all pods, so that removing a pool deletes none. */}}
{{- $plain := dict "root" . "role" "fleet" "spot" false "zone" "" }}
{{- $owner := include "weir.pool" $plain }}
{{- $_ := set $templates $owner (set $plain "name" $owner) }}
{{- range $context := $templates }}
---
apiVersion: v1
kind: PodTemplate
metadata:
  {{- include "weir.metadata" $context | nindent 2 }}
  annotations: {weir-fleet-owner: {{ quote $owner }}}
template:
  {{- include "weir.pod" $context | nindent 2 }}
{{- end }}
{{- if gt (int .Values.autoscaling.min) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "weir.metadata" (dict "root" . "role" "fleet") | nindent 2 }}
spec:
  # Kubernetes supports maxUnavailable only for pods whose owner has a replica count.
  minAvailable: {{ sub .Values.autoscaling.min 1 }}
  selector:
    matchLabels:
      {{- include "weir.selector" (dict "root" . "role" "fleet") | nindent 6 }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "weir.metadata" $controller | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, create, delete]
  - apiGroups: [""]
    resources: [podtemplates]
    resourceNames: {{ keys $templates | sortAlpha | toJson }}
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "weir.metadata" $controller | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-controller}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-controller, namespace: {{ quote .Release.Namespace }}}
{{- end }}
