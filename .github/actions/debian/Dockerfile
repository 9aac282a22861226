FROM debian:12
# npm, git and what a standard Debian installation has. deploy/setup.mjs installs the rest, including the pinned Node.
RUN apt-get -q update && DEBIAN_FRONTEND=noninteractive apt-get -q install -y --no-install-recommends \
    npm git bzip2 ca-certificates e2fsprogs iputils-ping kmod netbase openssh-client procps python3 xz-utils zstd
COPY entrypoint.sh /
WORKDIR /src
ENTRYPOINT ["bash", "/entrypoint.sh"]
