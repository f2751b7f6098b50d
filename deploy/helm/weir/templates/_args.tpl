{{/* The server's arguments. The dict also has zoneSource. Kubernetes expands $(NAME) from the container's environment. */}}
{{- define "weir.args" -}}
{{- $v := .root.Values }}
{{- $release := .root.Release.Name }}
{{- $role := ternary "controller" "broker" (eq .role "controller") }}
{{- $own := get $v $role }}
{{- $both := and (eq $role "controller") $v.controller.broker }}
{{- $host := printf "$(POD_NAME).%s" (include "weir.domain" (dict "root" .root "role" $role)) }}
{{- $controllers := include "weir.domain" (dict "root" .root "role" "controller") }}
{{- $join := list }}
{{- range until (int $v.controller.replicas) }}
  {{- $join = append $join (printf "%s-controller-%d.%s:9192" $release . $controllers) }}
{{- end -}}
- server
- --roles={{ $role }}{{ if $both }},broker{{ end }}
- --data=/var/lib/weir/data
- --objstore-config=/etc/weir/objstore/objstore.yaml
{{- if ($v.walStore).secret }}
- --wal-objstore-config=/etc/weir/wal-objstore/objstore.yaml
{{- end }}
{{- if ($v.walStore).previousSecret }}
- --previous-wal-objstore-config=/etc/weir/previous-wal-objstore/objstore.yaml
{{- end }}
{{- if ($v.zonalStores).enabled }}
- --zonal-stores=/etc/weir/zonal/zonal.yaml
{{- end }}
{{- with $v.walBudget }}
- --wal-budget={{ . }}
{{- end }}
{{- if $v.adoptStore }}
- --adopt-store
{{- end }}
- --memory={{ $own.memory }}B
- --http=:9644
- --cluster-listen=:9192
- --cluster-advertise={{ $host }}:9192
- --join={{ join "," $join }}
- --gossip-listen=
{{- with include "weir.allowAnonymous" . }}
- --allow-anonymous={{ . }}
{{- end }}
{{- if .zone }}
- --rack={{ .zone }}
{{- else if eq .zoneSource "pod" }}
- --rack=$(POD_ZONE)
{{- else if eq .zoneSource "node" }}
- --kubernetes-node=$(POD_NODE)
{{- end }}
{{- if eq .role "fleet" }}
- --instance-id=$(POD_NAME)/$(POD_UID)
- --spot={{ .spot }}
{{- else }}
- --node-id=$(POD_INDEX)
{{- end }}
{{- if eq $role "controller" }}
- --form-node=0
{{- if $v.autoscaling.enabled }}
- --fleet=kubernetes
- --scale={{ int $v.autoscaling.min }}..{{ int $v.autoscaling.max }}
{{- with $v.autoscaling.headroom }}
- {{ printf "--scale-headroom=%v" . | quote }}
{{- end }}
{{- with $v.autoscaling.schedule }}
- {{ printf "--scale-schedule=%s" (join ";" .) | quote }}
- {{ printf "--scale-time-zone=%s" (default "UTC" $v.autoscaling.timeZone) | quote }}
{{- end }}
- --kubernetes-template={{ include "weir.pools" (dict "root" .root "spot" false) }}
{{- if $v.autoscaling.spot.enabled }}
- --kubernetes-spot-template={{ include "weir.pools" (dict "root" .root "spot" true) }}
{{- end }}
{{- end }}
{{- end }}
{{- if include "weir.isBroker" . }}
- --wal=object
- --drain={{ int $v.broker.drainSeconds }}s
- --listen=:9092
- --advertise={{ $host }}:9092
{{- with include "weir.bootstrapBrokers" .root }}
- --bootstrap-brokers={{ . }}
{{- end }}
{{- if include "weir.brokerAccess" .root }}
- --listener={{ include "weir.externalListener" .root }}
{{- end }}
{{- include "weir.zoneArgs" .root }}
{{- range $name, $port := $v.protocols }}
{{- if $port }}
- --{{ $name }}-listen=:{{ int $port }}{{ if eq $name "remoting" }}?advertise={{ $release }}.{{ $.root.Release.Namespace }}.svc:{{ int $port }}{{ end }}
{{- end }}
{{- end }}
{{- with ($v.external).remotingAddress }}
- --remoting-listen=:9095?advertise={{ . }}
{{- end }}
{{- if $v.clientTLS.secret }}
- --tls-cert=/etc/weir/client-tls/tls.crt
- --tls-key=/etc/weir/client-tls/tls.key
{{- if ne $v.clientTLS.clientAuth "none" }}
- --tls-client-ca=/etc/weir/client-tls/ca.crt
- --tls-client-auth={{ $v.clientTLS.clientAuth }}
{{- end }}
{{- end }}
{{- with $v.sasl.mechanisms }}
- --sasl-mechanisms={{ join "," . }}
{{- end }}
{{- if $v.sasl.bootstrapSecret }}
- {{ printf "--sasl-bootstrap-user=%s" $v.sasl.bootstrapUser | quote }}
- --sasl-bootstrap-password-file=/etc/weir/sasl/password
{{- end }}
{{- if $v.sasl.accessKeySecret }}
- --access-key-file=/etc/weir/access-key/key
{{- end }}
{{- end }}
{{- if $v.clusterTLS.secret }}
- --cluster-tls-mode={{ $v.clusterTLS.mode }}
{{- end }}
{{- if $v.http.tokenSecret }}
- --http-token-file=/etc/weir/http-token/token
{{- end }}
{{- if $v.http.tlsSecret }}
- --http-tls-cert=/etc/weir/http-tls/tls.crt
- --http-tls-key=/etc/weir/http-tls/tls.key
{{- end }}
{{- $settings := deepCopy $v.settings }}
{{- if $both }}{{ range $name, $value := $v.broker.settings }}{{ $_ := set $settings $name $value }}{{ end }}{{ end }}
{{- range $name, $value := $own.settings }}{{ $_ := set $settings $name $value }}{{ end }}
{{- range $name, $value := $settings }}
  {{- if kindIs "slice" $value }}{{ $value = join "," $value }}
  {{- else if not (kindIs "string" $value) }}{{ $value = toJson $value }}{{ end }}
- {{ printf "--%s=%s" $name $value | quote }}
{{- end }}
{{- end }}
