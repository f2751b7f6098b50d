{{- $readers := list }}
{{- range list "controller" "broker" }}
  {{- if eq (include "weir.zoneSource" (dict "root" $ "role" .)) "node" }}{{ $readers = append $readers . }}{{ end }}
{{- end }}
{{- if $readers }}
{{- $name := printf "weir:%s:%s:zones" .Release.Namespace .Release.Name }}
{{- $metadata := omit (include "weir.metadata" (dict "root" . "name" $name) | fromYaml) "namespace" }}
# Each pod reads the zone label of its Node.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $name }}}
subjects:
  {{- range $readers }}
  - {kind: ServiceAccount, name: {{ $.Release.Name }}-{{ . }}, namespace: {{ quote $.Release.Namespace }}}
  {{- end }}
{{- end }}
