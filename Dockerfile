# syntax=docker/dockerfile:1
# The programs, static and with the patched Badger, their licence texts, and a CA bundle. Every process
# runs as 1000:1000, as the Kafka image does, so that all can read what `dsvctl init` writes.

# Go compiles for the other architecture, so no step needs an emulator.
FROM --platform=${BUILDPLATFORM:-linux} golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH
ENV GOARCH=$TARGETARCH
# A cached base image may have a Go that lacks security fixes.
RUN GOTOOLCHAIN=$(tools/toolchain.sh) CGO_ENABLED=0 tools/dist/build.sh /out/usr/local/bin
RUN GOTOOLCHAIN=$(tools/toolchain.sh) tools/dist/notices.sh /out/usr/share/doc/dsv
# Without the public authorities, no issuer's keys could be fetched, and no backup could go to S3.
RUN install -D -m 0644 -t /out/etc/ssl/certs /etc/ssl/certs/ca-certificates.crt && \
    install -D -m 0644 -t /out/usr/share/doc/ca-certificates /usr/share/doc/ca-certificates/copyright
# /etc/dsv: what a process starts from. /var/lib/dsv: the store of a node.
# /cluster: the directory of `dsvctl init`, with folders that can be volumes.
RUN install -d -o 1000 -g 1000 -m 0700 /out/etc/dsv /out/var/lib/dsv /out/cluster \
    /out/cluster/broker /out/cluster/keepers /out/cluster/nodes && install -d -m 1777 /out/tmp

FROM scratch
COPY --from=build /out/ /
ENV PATH=/usr/local/bin
USER 1000:1000
EXPOSE 8400 8401 8402/tcp 8402/udp 8410
ENTRYPOINT ["dsvnode"]
CMD ["--help"]
