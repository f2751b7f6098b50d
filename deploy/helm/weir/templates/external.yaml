{{- include "weir.validateRemoting" . }}
{{- if (.Values.external).protocols }}
{{- include "weir.validateExternal" . }}
{{- $e := .Values.external }}
{{- $access := include "weir.brokerAccess" . }}
# Kafka clients only bootstrap here. Any broker serves the clients of the other protocols.
apiVersion: v1
kind: Service
metadata:
  {{- include "weir.metadata" (dict "root" . "role" "external") | nindent 2 }}
  annotations: {{ $e.annotations | default dict | toJson }}
spec:
  {{- include "weir.externalSpec" (dict "external" $e "type" ($e.type | default "LoadBalancer")) | nindent 2 }}
  selector:
    {{- include "weir.brokerSelector" . | nindent 4 }}
  ports:
    {{- range $e.protocols }}
    - name: {{ . }}
      {{- if eq . "kafka" }}
      port: 9094
      targetPort: external
      {{- else }}
      port: {{ get $.Values.protocols . | int }}
      targetPort: {{ ternary "remoting-ext" . (eq . "remoting") }}
      {{- end }}
      {{- with get ($e.nodePorts | default dict) . }}
      nodePort: {{ int . }}
      {{- end }}
    {{- end }}
{{- if has $access (list "LoadBalancer" "NodePort") }}
{{- range until (int .Values.broker.replicas) }}
{{- $id := add 100 . }}
{{- $pod := printf "%s-broker-%d" $.Release.Name $id }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "weir.metadata" (dict "root" $ "role" "external" "name" $pod) | nindent 2 }}
  annotations: {{ ($e.brokers).annotations | default dict | toJson | replace "{pod}" $pod }}
spec:
  {{- include "weir.externalSpec" (dict "external" $e "type" $access) | nindent 2 }}
  # A draining broker is unready, but still leads partitions.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - name: kafka
      port: 9094
      targetPort: external
      {{- if eq $access "NodePort" }}
      nodePort: {{ include "weir.nodePortPrefix" $ }}{{ $id }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
