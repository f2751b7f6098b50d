{{- if .Values.autoscaling.enabled }}
{{- $controller := dict "root" . "role" "controller" }}
{{- $templates := dict (printf "%s-fleet" .Release.Name) false }}
{{- if .Values.autoscaling.spot.enabled }}
  {{- $_ := set $templates (printf "%s-spot" .Release.Name) true }}
{{- end }}
{{- range $name, $spot := $templates }}
{{- $context := dict "root" $ "role" "fleet" "name" $name "spot" $spot }}
---
apiVersion: v1
kind: PodTemplate
metadata:
  {{- include "weir.metadata" $context | nindent 2 }}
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
