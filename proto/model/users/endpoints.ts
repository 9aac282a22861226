// Endpoints: the public addresses at which a user reaches the managers, stored as host:port.

import { invalid } from "../../base/errors.ts";
import { joinHostPort, parseAddress, printAddress } from "../../base/ip.ts";
import type { UserSpec } from "../../gen/users.ts";
import { DEFAULTS } from "../defaults.ts";

const ENDPOINT = /^(?:\[([^\]]*:[^\]]*)\]|([^:[\]]+))(?::(\d{1,5}))?$/;
const LABEL = /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/;

/** Returns "host:port" or "[IPv6]:port" in canonical form, by default with the cluster port. Throws InvalidArgument. */
export function normalizeEndpoint(text: string): string {
  const [, bracketed, plain = "", port = DEFAULTS.clusterPort] = ENDPOINT.exec(text) ?? [];
  const host = normalizeHost(bracketed ?? plain);
  if (host === undefined || Number(port) < 1 || Number(port) > 65_535)
    throw invalid(
      `invalid endpoint ${JSON.stringify(text.slice(0, 80))}: expected HOST[:PORT], such as swarm.example.com or [2001:db8::1]:2377`,
    );
  // Clients send the host as the TLS server name, and this one selects the server for nodes.
  if (host === "swarm-manager")
    throw invalid(
      `invalid endpoint "${host}": that name is reserved for nodes; use the host's full name or its address`,
    );
  return joinHostPort({ host, port: Number(port) });
}

/** The canonical form of an IP address or DNS name. Undefined if the text is neither. */
export function normalizeHost(text: string): string | undefined {
  if (text.length > 253) return undefined;
  const address = parseAddress(text);
  if (address !== undefined) return printAddress(address);
  const name = text.toLowerCase();
  // A name that ends in a number is a mistyped address.
  return name.split(".").every((label) => LABEL.test(label)) && !/(^|\.)\d+$/.test(name) ? name : undefined;
}

/** The distinct hosts of these users' endpoints. */
export function endpointHosts(specs: readonly UserSpec[]): ReadonlySet<string> {
  return new Set(specs.flatMap(({ endpoints }) => endpoints.map((text) => text.replace(/[[\]]|:\d+$/g, ""))));
}
