#!/bin/sh
# Runs haproxy.bin with the libraries in lib/. tsswarm-haproxy is the dynamic loader, under the name that ps shows.
# HAProxy reloads by executing its argv[0], so that must be this script.
self=$(readlink -f "$0") || exit
dir=${self%/*}
# The host's OpenSSL settings and modules may be for another version.
export OPENSSL_CONF=/dev/null OPENSSL_MODULES="$dir/lib/ossl-modules"
exec "$dir/tsswarm-haproxy" --library-path "$dir/lib" --argv0 "$0" "$dir/haproxy.bin" "$@"
