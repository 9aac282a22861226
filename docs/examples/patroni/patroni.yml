# The settings that all members share. stack.yml adds names, addresses and passwords.
scope: main

etcd3:
  hosts: etcd-1:2379,etcd-2:2379,etcd-3:2379

restapi:
  listen: 0.0.0.0:8008

# Read only when the database is created. Change the dcs section later with `patronictl edit-config --set`.
bootstrap:
  dcs:
    # A standby is promoted once the primary has not renewed its lock for ttl seconds.
    ttl: 30
    loop_wait: 5
    retry_timeout: 10
    synchronous_mode: true
    # Without a standby, commits wait instead of succeeding on one node.
    synchronous_mode_strict: true
    # Without etcd, the primary continues as long as it reaches every other member.
    failsafe_mode: true
    postgresql:
      use_pg_rewind: true
      parameters:
        # A member that misses more than this needs `patronictl reinit`.
        wal_keep_size: 2GB
        # Keepalives release the locks of sessions whose proxy has died.
        tcp_keepalives_idle: 30
        tcp_keepalives_interval: 5
  initdb: [data-checksums]
  post_bootstrap: psql --set ON_ERROR_STOP=1 --file /init.sql

postgresql:
  listen: 0.0.0.0:5432
  data_dir: /var/lib/postgresql/data
  pgpass: /dev/shm/pgpass
  authentication:
    superuser: { username: postgres }
    replication: { username: replicator }
  basebackup: { checkpoint: fast }
  pg_hba:
    - local all postgres peer
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
