# A member becomes healthy when it is the primary, or streams in a cluster that can fail over, so updates wait for that.
# From then on only Patroni must be alive, because restarting a standby that has lost its primary delays the promotion.
set -e
api() { curl -fsS "http://127.0.0.1:8008/$1"; }

if [ ! -e /tmp/joined ] && ! api primary; then
  psql -Atc "SELECT status FROM pg_stat_wal_receiver" | grep -q streaming
  api cluster | grep -q sync_standby
fi
touch /tmp/joined
api liveness
