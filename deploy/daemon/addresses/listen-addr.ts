// Parses the address of an optional listener.

import { isIP, isIPv6 } from "node:net";
import { invalid } from "../../../proto/base/errors.ts";

export interface ListenAddr {
  /** Empty for all addresses. */
  readonly host: string;
  readonly port: number;
}

/** An empty string disables the listener, as with dockerd. `setting.port` is the default. Throws InvalidArgument. */
export function parseListenAddr(
  text: string,
  setting: { readonly flag: string; readonly port: number },
): ListenAddr | undefined {
  if (text === "") return undefined;
  if (isIPv6(text)) return { host: text, port: setting.port };
  const match = /^(?:\[(.+)\]|([^:]*))(?::(\d+))?$/.exec(text);
  const host = (match?.[1] ?? match?.[2])?.replace(/^localhost$/, "127.0.0.1");
  const port = Number(match?.[3] ?? setting.port);
  if (host !== undefined && (host === "" || isIP(host) !== 0) && port >= 1 && port <= 65_535) return { host, port };
  throw invalid(`invalid ${setting.flag} "${text}": it must be IP, IP:PORT or :PORT, such as 0.0.0.0:${setting.port}`);
}
