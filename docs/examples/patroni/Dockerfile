# One image for all three services, with Debian 12's Patroni 3.0, PostgreSQL 15, etcd 3.4 and HAProxy 2.6.
ARG DEBIAN_IMAGE=debian:12-slim
FROM $DEBIAN_IMAGE
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
    curl etcd-server haproxy patroni postgresql-15 python3-etcd \
 && rm -rf /var/lib/apt/lists/* /var/lib/postgresql/15 /etc/postgresql/15
# The IDs that the packages choose can change between builds, but must match the files in the volumes.
RUN usermod --uid 5432 postgres && usermod --uid 2379 etcd \
 && install -d -o postgres /var/lib/postgresql /run/postgresql && install -d -m 700 -o etcd /var/lib/etcd
ENV LANG=C.UTF-8 PATH=/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin:/sbin:/bin
