// Converts between registry names: hosts in image references ("docker.io", "registry.example:5000"), URLs from users
// and old files, and keys in Docker's configuration, where Docker Hub has a legacy URL.

const HUB = "docker.io";
const HUB_KEY = "https://index.docker.io/v1/";
const HUB_HOSTS: ReadonlySet<string> = new Set(["", HUB, "index.docker.io", "registry-1.docker.io"]);

/**
 * Returns the host[:port] of "https://registry.example:5000/v2/" or "registry.example:5000". An empty address means
 * Docker Hub.
 */
export function registryOf(address: string): string {
  const host = address
    .trim()
    .replace(/^[a-z]+:\/\//i, "")
    .replace(/\/.*$/s, "")
    .toLowerCase();
  return HUB_HOSTS.has(host) ? HUB : host;
}

/** Returns the registry's key in Docker's configuration and credential helpers. */
export function keyOf(registry: string): string {
  return registry === HUB ? HUB_KEY : registry;
}
