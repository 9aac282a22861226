// How a build makes exceptions for its downloads and git repositories. Every client can send build arguments and
// secrets, so they carry these.

/** The build argument that lists the hosts whose URLs may use plain http. */
export const HTTP_HOSTS_ARG = "ALLOW_HTTP_HOSTS";
/** The build secret with the keys of SSH servers, in the format of a known_hosts file. */
export const KNOWN_HOSTS_SECRET = "GIT_KNOWN_HOSTS";

/** Each is HOST or HOST:PORT, as in a URL. */
export function httpHostsOf(args: ReadonlyMap<string, string> | undefined): readonly string[] {
  return (args?.get(HTTP_HOSTS_ARG) ?? "").toLowerCase().match(/[^\s,]+/g) ?? [];
}
