#!/bin/sh
# Runs tsswarm in place of Docker's CLI. A command that is meant for another host fails instead of acting on this one.

fail() {
  echo "docker: cannot use $1: this is tsswarm, which manages only this host. Use Docker's own CLI, or ssh HOST docker ..." >&2
  exit 1
}

# Docker's configuration outlives its package.
saved=$(sed -n 's/.*"currentContext" *: *"\([^"]*\)".*/\1/p' "${DOCKER_CONFIG:-$HOME/.docker}/config.json" 2> /dev/null)
context=${DOCKER_CONTEXT:-${saved:-default}}
host=${DOCKER_HOST-}
while :; do
  case ${1-} in
    -H | --host)
      [ $# -gt 1 ] || break
      host=$2
      shift
      ;;
    -H=* | --host=*) host=${1#*=} ;;
    -H*) host=${1#-H} ;;
    -c* | --context* | context) fail "contexts" ;;
    *) break ;;
  esac
  shift
done

case $host in
  "") [ "$context" = default ] || fail "the context $context (to override it, set DOCKER_CONTEXT=default)" ;;
  unix:///var/run/docker.sock | unix:///run/docker.sock) ;;
  unix://*) set -- --host "$host" "$@" ;;
  *) fail "the daemon at $host" ;;
esac
# The contexts of tsswarm itself must not redirect it either.
export TSSWARM_CONTEXT=default
exec tsswarm "$@"
