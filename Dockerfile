# docker build --build-arg COMMIT=$(git rev-parse HEAD) -t weir .
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETOS TARGETARCH VERSION COMMIT
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -tags disable_grpc_modules \
    -ldflags "-s -w -X main.stampedVersion=$VERSION -X main.stampedCommit=$COMMIT" -o /out/weir ./cmd/weir \
    && mkdir -p /out/lib/weir

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/weir /usr/local/bin/weir
COPY --from=build --chown=65532:65532 /out/lib /var/lib
USER 65532:65532
ENV PATH=/usr/local/bin HOME=/var/lib/weir
WORKDIR /var/lib/weir
VOLUME /var/lib/weir
EXPOSE 9092 9192 9644
ENTRYPOINT ["weir"]
# A published port is open to the network, so the server starts only with a login or with WEIR_ALLOW_ANONYMOUS.
CMD ["server", "--listen=:9092", "--advertise=127.0.0.1:9092", "--http=:9644"]
