// Parses --metrics-addr.

import { type ListenAddr, parseListenAddr } from "../addresses/listen-addr.ts";

/** The same port as Docker uses. */
export const METRICS_PORT = 9323;

export function parseMetricsAddr(text: string): ListenAddr | undefined {
  return parseListenAddr(text, { flag: "--metrics-addr", port: METRICS_PORT });
}
