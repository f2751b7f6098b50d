# Clients bootstrap here, and then connect to each broker's own name.
apiVersion: v1
kind: Service
metadata:
  {{- include "weir.metadata" (dict "root" . "name" .Release.Name) | nindent 2 }}
spec:
  selector:
    {{- include "weir.brokerSelector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    {{- range $name, $port := .Values.protocols }}
    {{- if $port }}
    - {name: {{ $name }}, port: {{ int $port }}, targetPort: {{ $name }}}
    {{- end }}
    {{- end }}
{{- range $role := list "controller" "broker" }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "weir.metadata" (dict "root" $ "role" $role) | nindent 2 }}
  {{- if and (eq $role "broker") (has (include "weir.brokerAccess" $) (list "PodIP" "HostPort")) }}
  annotations: {{ $.Values.external.brokers.annotations | default dict | toJson }}
  {{- end }}
spec:
  clusterIP: None
  # A pod's name must resolve while it waits for a quorum and while it drains.
  publishNotReadyAddresses: true
  selector:
    {{- if eq $role "broker" }}
    {{- include "weir.brokerSelector" $ | nindent 4 }}
    {{- else }}
    {{- include "weir.selector" (dict "root" $) | nindent 4 }}
    weir-role: controller
    {{- end }}
  ports:
    {{- if include "weir.isBroker" (dict "root" $ "role" $role) }}
    - {name: kafka, port: 9092}
    {{- end }}
    - {name: cluster, port: 9192}
    - {name: http, port: 9644}
{{- end }}
