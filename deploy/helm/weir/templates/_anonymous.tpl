{{/* Takes the chart's context. Expands to nothing unless clients must log in or show a certificate. */}}
{{- define "weir.identifiesClients" -}}
{{ if or .Values.sasl.mechanisms (eq .Values.clientTLS.clientAuth "required") }}identified{{ end }}
{{- end }}

{{/*
Takes the chart's context. Expands to the names of the ports that may serve anyone, separated by spaces. What outside
clients may use without a login, those inside may too.
*/}}
{{- define "weir.anonymousPorts" -}}
{{- $ports := .Values.allowAnonymous | default list }}
{{- if and (.Values.external).allowUnauthenticated (not (include "weir.identifiesClients" .)) }}
  {{- $exposed := .Values.external.protocols | default list }}
  {{- $ports = concat $ports $exposed }}
  {{- if has "kafka" $exposed }}{{ $ports = append $ports "kafka-external" }}{{ end }}
  {{- if has "remoting" $exposed }}{{ $ports = append $ports "remoting-2" }}{{ end }}
{{- end }}
{{- uniq $ports | join " " }}
{{- end }}

{{/* The value of --allow-anonymous. A pod that is only a controller does not know the names of the brokers' listeners. */}}
{{- define "weir.allowAnonymous" -}}
{{- $ports := list }}
{{- range include "weir.anonymousPorts" .root | splitList " " | compact }}
  {{- if or (include "weir.isBroker" $) (has . (list "cluster" "gossip" "http")) }}{{ $ports = append $ports . }}{{ end }}
{{- end }}
{{- join "," $ports }}
{{- end }}

{{/*
Refuses a release whose pods would refuse to start, before any of them is replaced. Security that comes from settings or
env is left to the server to judge.
*/}}
{{- define "weir.validateAnonymous" -}}
{{- $v := .Values }}
{{- $names := keys $v.settings $v.broker.settings $v.controller.settings }}
{{- range $v.env }}{{ $names = append $names (trimPrefix "WEIR_" .name | lower | replace "_" "-") }}{{ end }}
{{- if has "allow-anonymous" $names }}
  {{- fail "remove allow-anonymous from settings and env, and list the ports in allowAnonymous" }}
{{- end }}
{{- $allowed := include "weir.anonymousPorts" . | splitList " " | compact }}
{{- $open := list }}
{{- $remedies := list }}
{{- if not (or (include "weir.identifiesClients" .) (has "sasl-mechanisms" $names) (has "tls-client-ca" $names)) }}
  {{- if not (has "kafka" $allowed) }}{{ $open = list "kafka" }}{{ end }}
  {{- range $name, $port := $v.protocols }}
    {{- if and $port (not (has $name $allowed)) }}{{ $open = append $open $name }}{{ end }}
  {{- end }}
  {{- if $open }}{{ $remedies = list "sasl.mechanisms and sasl.bootstrapSecret" }}{{ end }}
{{- end }}
{{- if has "cluster" $allowed }}
{{- else if not (or $v.clusterTLS.secret (has "cluster-tls-cert" $names)) }}
  {{- $open = append $open "cluster" }}
  {{- $remedies = append $remedies "clusterTLS.secret" }}
{{- else if ne $v.clusterTLS.mode "require" }}
  {{- $open = append $open "cluster" }}
  {{- $remedies = append $remedies "clusterTLS.mode=require, once every node dials TLS" }}
{{- end }}
{{- if $open }}
  {{- fail (printf "any pod could use these ports without a login or a certificate: %s. Set %s; see %s. %s --set 'allowAnonymous={%s}'"
    (join ", " $open) (join ", and " $remedies) "docs/operate/kubernetes.md"
    "If you trust every pod, or to upgrade a running release before you secure it, add"
    (concat ($v.allowAnonymous | default list) $open | join ",")) }}
{{- end }}
{{- end }}
