# The Rukun server and CLI, installed from the Debian packages. In the repository root, run:
#     docker build -f docker/Dockerfile -t rukun .
#     docker run -p 127.0.0.1:7400:7400 -p 127.0.0.1:7500:7500 rukun --insecure
# Without access to a registry, create the base image with docker/make-base-image first.
ARG BASE=debian:trixie-slim

FROM ${BASE} AS packages
ENV DEBIAN_FRONTEND=noninteractive \
    DEB_BUILD_PROFILES="nolua nopython" \
    DEB_BUILD_OPTIONS=noautodbgsym
WORKDIR /build/source
COPY debian/control debian/control
RUN apt-get update && apt-get build-dep -y --no-install-recommends .
COPY . .
# The commit that --version prints: --build-arg RUKUN_COMMIT=$(git rev-parse HEAD)
ARG RUKUN_COMMIT
RUN dpkg-buildpackage -us -uc -b && mkdir /packages && mv ../rukun-*.deb /packages

FROM ${BASE}
COPY --from=packages /packages /packages
# Create the user before the package does, so that files in volumes have a stable UID.
# The data directory's mode also admits `--user`, and a tmpfs, which inherits it.
RUN groupadd --system --gid 7400 rukun \
    && useradd --system --uid 7400 --gid rukun --home-dir /var/lib/rukun --create-home rukun \
    && apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        ca-certificates curl systemd-standalone-sysusers /packages/*.deb \
    && chmod 1777 /var/lib/rukun \
    && rm -rf /packages /var/lib/apt/lists/* /var/cache/apt/* /var/cache/debconf/*-old /var/log/*
COPY docker/healthcheck /usr/lib/rukun/healthcheck
LABEL org.opencontainers.image.title="rukun" \
      org.opencontainers.image.description="Distributed lock, queue and cache service" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="0.9.0"
# Kubernetes checks runAsNonRoot only for a numeric user.
USER 7400:7400
WORKDIR /var/lib/rukun
VOLUME /var/lib/rukun
EXPOSE 7400 7500 7600 7700
ENV RUKUND_DATA=/var/lib/rukun \
    RUKUND_HTTP=[::]:7400 \
    RUKUND_RPC=[::]:7500 \
    RUKUND_PEER=[::]:7600
HEALTHCHECK --interval=2s --timeout=2s --start-period=30s --retries=5 \
    CMD ["sh", "/usr/lib/rukun/healthcheck"]
# On SIGTERM, the node transfers its leaderships and exits.
STOPSIGNAL SIGTERM
ENTRYPOINT ["rukund"]
