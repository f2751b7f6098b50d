# One weir server with the object WAL on a local S3 server, for development. It has no TLS and no logins.
#   docker compose --file deploy/compose/compose.yaml up --build
# Clients on this machine bootstrap at 127.0.0.1:9092, and other services of this file at weir:9094.
# `make compose` validates this file with Compose's parser. No test has run its containers.
name: weir

services:
  s3:
    image: ghcr.io/versity/versitygw:v1.8.0
    command: [--port, ":7070", --access, weir-local, --secret, weir-local-secret, --quiet, --keep-alive, posix, /data]
    # Each directory in /data is a bucket, so this mount also creates the bucket weir.
    volumes: ["bucket:/data/weir"]

  weir:
    build: ../..
    # The server retries until the S3 server listens.
    depends_on: [s3]
    environment:
      AWS_ACCESS_KEY_ID: weir-local
      AWS_SECRET_ACCESS_KEY: weir-local-secret
      AWS_REGION: us-east-1
      AWS_ENDPOINT_URL: http://s3:7070
    command:
      - server
      - --objstore-config=s3://weir
      - --wal=object
      - --wal-budget=none # this store has no request fees
      - --memory=1GiB
      - --listen=:9092
      - --advertise=127.0.0.1:9092
      - --listener=COMPOSE://:9094?protocol=PLAINTEXT&advertise=weir:9094
      - --http=:9644
      - --allow-anonymous=kafka,kafka-compose,http # the ports below are published only on loopback
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["data:/var/lib/weir"]
    stop_grace_period: 1m

volumes:
  bucket:
  data:
