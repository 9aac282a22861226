// The operator's registry settings: Docker Hub mirrors and insecure registries. The checks and error texts follow
// dockerd.

import { isIP } from "node:net";
import { SwarmError } from "../../../proto/base/errors.ts";

export interface RegistrySettings {
  /** Tried before Docker Hub, in this order. Each ends in "/". */
  readonly mirrors: readonly string[];
  /** host[:port] or CIDR. Loopback addresses are always insecure. */
  readonly insecure: readonly string[];
}

/** Returns the URL with a trailing slash. Throws InvalidArgument. */
export function checkMirror(text: string): string {
  const invalid = (why: string): SwarmError => new SwarmError("InvalidArgument", `invalid mirror: ${why}`);
  if (!URL.canParse(text)) throw invalid(`"${text}" is not a URL such as https://mirror.example:5000`);
  const url = new URL(text);
  if (url.protocol !== "http:" && url.protocol !== "https:") {
    throw invalid(
      `unsupported scheme "${url.protocol.slice(0, -1)}" in "${text}": must use either 'https://' or 'http://'`,
    );
  }
  if (url.username !== "" || url.password !== "") throw invalid(`username/password not allowed in URI "${url.host}"`);
  if (url.search !== "" || url.hash !== "") throw invalid(`query or fragment at end of the URI "${text}"`);
  return url.href.replace(/\/*$/, "/");
}

/** Returns the host or CIDR range. Throws InvalidArgument. */
export function checkInsecure(text: string): string {
  const invalid = (why: string): SwarmError =>
    new SwarmError("InvalidArgument", `insecure registry ${text} is not valid: ${why}`);
  // Docker also accepts a scheme, with a warning.
  const host = text.replace(/^https?:\/\//i, "").toLowerCase();
  const [network = "", bits, more] = host.split("/");
  if (bits !== undefined) {
    const most = isIP(network) === 6 ? 128 : 32;
    const isBlock = isIP(network) !== 0 && more === undefined && /^\d{1,3}$/.test(bits) && Number(bits) <= most;
    if (!isBlock) throw invalid("must be HOST[:PORT] or a CIDR range such as 10.0.0.0/8");
    return host;
  }
  if (isIP(host) === 6) return `[${host}]`;
  if (!/^(?:[a-z0-9_](?:[a-z0-9._-]*[a-z0-9_])?|\[[0-9a-f:.]+\])(?::\d{1,5})?$/.test(host)) {
    throw invalid(`invalid host "${host}"`);
  }
  return host;
}
