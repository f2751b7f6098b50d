{{- include "weir.validate" . }}
{{- include "weir.validateZones" . }}
{{- include "weir.validateAnonymous" . }}
{{- range $role := list "controller" "broker" }}
{{- $context := dict "root" $ "role" $role }}
{{- $own := get $.Values $role }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "weir.metadata" $context | nindent 2 }}
  annotations: {{ toJson $.Values.serviceAccountAnnotations }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "weir.metadata" $context | nindent 2 }}
  {{- if eq $role "controller" }}
  annotations: {weir-update-strategy: managed}
  {{- end }}
spec:
  serviceName: {{ $.Release.Name }}-{{ $role }}
  replicas: {{ int $own.replicas }}
  # No pod is ready without a quorum, so none may wait for another.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  {{- if eq $role "controller" }}
  updateStrategy:
    {{- if and $own.repair (not (include "weir.defaultedStrategy" $)) }}
    type: OnDelete
    rollingUpdate: null
    {{- else }}
    type: RollingUpdate
    rollingUpdate: {partition: {{ if $own.repair }}{{ int $own.replicas }}{{ else }}0{{ end }}}
    {{- end }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "weir.selector" $context | nindent 6 }}
  template:
    {{- include "weir.pod" $context | nindent 4 }}
  {{- if eq $role "broker" }}
  ordinals: {start: 100}
  {{- else }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ quote $own.storage.size }}}}
        {{- with $own.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "weir.metadata" $context | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "weir.selector" $context | nindent 6 }}
{{- end }}
