// Parses --metrics-addr.

import { isIP, isIPv6 } from "node:net";
import { SwarmError } from "../../../proto/base/errors.ts";

/** The same port as Docker uses. */
export const METRICS_PORT = 9323;

export interface MetricsAddr {
  /** Empty for all addresses. */
  readonly host: string;
  readonly port: number;
}

/** An empty string disables metrics, as with dockerd. */
export function parseMetricsAddr(text: string): MetricsAddr | undefined {
  if (text === "") return undefined;
  if (isIPv6(text)) return { host: text, port: METRICS_PORT };
  const match = /^(?:\[(.+)\]|([^:]*))(?::(\d+))?$/.exec(text);
  const host = (match?.[1] ?? match?.[2])?.replace(/^localhost$/, "127.0.0.1");
  const port = Number(match?.[3] ?? METRICS_PORT);
  if (host !== undefined && (host === "" || isIP(host) !== 0) && port >= 1 && port <= 65_535) return { host, port };
  throw new SwarmError(
    "InvalidArgument",
    `invalid --metrics-addr "${text}": it must be IP, IP:PORT or :PORT, such as 0.0.0.0:${METRICS_PORT}`,
  );
}
