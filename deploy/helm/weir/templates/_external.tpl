{{/* helm upgrade --reuse-values omits the values that an older chart lacked, so the defaults are repeated here. */}}

{{/* Expands to how outside Kafka clients reach each broker, or to nothing if they do not. */}}
{{- define "weir.brokerAccess" -}}
{{- $e := .Values.external | default dict }}
{{- if has "kafka" ($e.protocols | default list) }}{{ ($e.brokers).type | default $e.type | default "LoadBalancer" }}{{ end }}
{{- end }}

{{/* A broker's node port is these digits and then its three-digit id, because a pod's arguments cannot add numbers. */}}
{{- define "weir.nodePortPrefix" -}}
{{ div ((.Values.external.brokers).nodePortBase | default 30000) 1000 }}
{{- end }}

{{/* The value of --listener. Brackets suit an IP address of either family. */}}
{{- define "weir.externalListener" -}}
{{- $v := .Values }}
{{- $protocol := print (ternary "" "SASL_" (empty $v.sasl.mechanisms)) (ternary "PLAINTEXT" "SSL" (empty $v.clientTLS.secret)) }}
{{- $host := ($v.external.brokers).host | default "[$(EXTERNAL_IP)]" | replace "{pod}" "$(POD_NAME)" }}
{{- $port := "9094" }}
{{- if eq (include "weir.brokerAccess" .) "NodePort" }}
  {{- $port = print (include "weir.nodePortPrefix" .) "$(POD_INDEX)" }}
{{- end -}}
EXTERNAL://:9094?protocol={{ $protocol }}&advertise={{ $host }}:{{ $port }}
{{- end }}

{{/* What the specs of all external Services share. Takes the values under external, and the Service's type. */}}
{{- define "weir.externalSpec" -}}
type: {{ .type }}
externalTrafficPolicy: {{ .external.trafficPolicy | default "Local" }}
{{- with .external.sourceRanges }}
loadBalancerSourceRanges: {{ toJson . }}
{{- end }}
{{- if and .external.loadBalancerClass (eq .type "LoadBalancer") }}
loadBalancerClass: {{ quote .external.loadBalancerClass }}
{{- end }}
{{- end }}

{{- define "weir.validateExternal" -}}
{{- $v := .Values }}
{{- $e := $v.external }}
{{- $access := include "weir.brokerAccess" . }}
{{- if not (or (include "weir.identifiesClients" .) $e.allowUnauthenticated) }}
  {{- fail "external.protocols would admit anyone; set sasl.mechanisms or clientTLS.clientAuth=required, or on a private network external.allowUnauthenticated" }}
{{- end }}
{{- if not (or $v.clientTLS.secret $e.allowUnencrypted $e.allowUnauthenticated) }}
  {{- fail "external.protocols would carry passwords and records unencrypted; set clientTLS.secret, or external.allowUnencrypted on a private network or behind a load balancer with TLS" }}
{{- end }}
{{- range without $e.protocols "kafka" }}
  {{- if not (get ($v.protocols | default dict) .) }}
    {{- fail (printf "external.protocols has %s, which is off; set protocols.%s to its port" . .) }}
  {{- end }}
{{- end }}
{{- range keys ($e.nodePorts | default dict) }}
  {{- if not (has . $e.protocols) }}{{ fail (printf "external.nodePorts has %s, which external.protocols lacks" .) }}{{ end }}
{{- end }}
{{- $types := list ($e.type | default "LoadBalancer") $access | compact }}
{{- if and $e.sourceRanges (without $types "LoadBalancer") }}
  {{- fail "external.sourceRanges protects only load balancers; with other types, remove it and use a firewall" }}
{{- end }}
{{- if and $e.loadBalancerClass (not (has "LoadBalancer" $types)) }}
  {{- fail "external.loadBalancerClass requires the type LoadBalancer" }}
{{- end }}
{{- if $access }}{{ include "weir.validateBrokerAccess" . }}{{ end }}
{{- end }}

{{- define "weir.validateBrokerAccess" -}}
{{- $v := .Values }}
{{- $access := include "weir.brokerAccess" . }}
{{- $host := ($v.external.brokers).host | default "" }}
{{- $hasServices := has $access (list "LoadBalancer" "NodePort") }}
{{- if and $hasServices $v.autoscaling.enabled }}
  {{- fail "fleet brokers have no Services of their own; with autoscaling, set external.brokers.type to PodIP or HostPort" }}
{{- end }}
{{- if and $hasServices $v.controller.broker }}
  {{- fail "controllers have no Services of their own; with controller.broker, set external.brokers.type to PodIP or HostPort" }}
{{- end }}
{{- if contains "{pod}" $host }}
{{- else if eq $access "NodePort" }}
  {{- if and $host (ne (toString $v.external.trafficPolicy) "Cluster") }}
    {{- fail "one external.brokers.host for all brokers requires external.trafficPolicy Cluster" }}
  {{- end }}
{{- else if or $host (eq $access "LoadBalancer") }}
  {{- fail "Kafka clients need an address for each broker; set external.brokers.host to a name such as {pod}.kafka.example.com" }}
{{- end }}
{{- if and (not $hasServices) (contains "{pod}" (toJson ($v.external.brokers).annotations)) }}
  {{- fail (printf "with %s, external.brokers.annotations are those of one Service for all brokers; remove {pod}" $access) }}
{{- end }}
{{- range $name, $port := $v.protocols }}
  {{- if eq (int $port) 9094 }}{{ fail (printf "protocols.%s: external Kafka clients use port 9094" $name) }}{{ end }}
{{- end }}
{{- /* The external listener takes its security from the chart's values, and would lack what these add. */}}
{{- $names := keys $v.settings $v.broker.settings }}
{{- if $v.controller.broker }}{{ $names = concat $names (keys $v.controller.settings) }}{{ end }}
{{- range $v.env }}{{ $names = append $names (trimPrefix "WEIR_" .name | lower | replace "_" "-") }}{{ end }}
{{- if or (has "tls-cert" $names) (has "sasl-mechanisms" $names) }}
  {{- fail "with external Kafka clients, use clientTLS and sasl instead of the settings tls-cert and sasl-mechanisms" }}
{{- end }}
{{- end }}

{{/* A remoting listener advertises one address, so outside clients get their own on port 9095 of the pods. */}}
{{- define "weir.validateRemoting" -}}
{{- $e := .Values.external | default dict }}
{{- $exposed := has "remoting" ($e.protocols | default list) }}
{{- if and $exposed (not $e.remotingAddress) }}
  {{- fail "remoting clients connect to the address in their routes; set external.remotingAddress to the HOST:PORT of the external Service" }}
{{- else if and $e.remotingAddress (not $exposed) }}
  {{- fail "external.remotingAddress requires remoting in external.protocols" }}
{{- end }}
{{- range $name, $port := .Values.protocols }}
  {{- if and $exposed (eq (int $port) 9095) }}{{ fail (printf "protocols.%s: external remoting clients use port 9095 of the pods" $name) }}{{ end }}
{{- end }}
{{- end }}
